// The configuration is reloaded again and again while people have pages and a dialog open.

import { readFileSync, writeFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { expect, test } from "../console/fixtures.ts";
import { run } from "../console/quorate.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

const RELOADS = 100;

/** Counts from inside the page how often it stops being live. The count is lost if the page loads again. */
async function countInterruptions(page: Page): Promise<() => Promise<unknown>> {
  await liveStatus(page).evaluate((status) => {
    const counter = Object.assign(window, { interruptions: 0 });
    new MutationObserver(() => {
      if (!status.isConnected || status.textContent !== "Live") counter.interruptions += 1;
    }).observe(document.body, { subtree: true, childList: true, characterData: true });
  });
  return () => page.evaluate(() => Reflect.get(window, "interruptions"));
}

test("reloads interrupt no page and no dialog", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  test.setTimeout(300_000);
  const served = await ownConsole(etcd.table("keys"));
  const [fleet, page] = [await signedIn(served), await signedIn(served)];
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  for (const name of etcd.addresses.keys()) await expect(cluster.row(name)).toContainText("In sync", { timeout: 60_000 });
  const leader = await etcd.leader();
  const successor = [...etcd.addresses.keys()].find((name) => name !== leader)!;
  await cluster.openDialog("Make leader", successor);
  const reason = cluster.dialog.getByLabel(/^Reason/);
  await reason.fill("Typed before the reloads");
  const counters = [await countInterruptions(fleet), await countInterruptions(page)];

  const original = readFileSync(served.config, "utf8");
  const reload = () => run("reload", "--config", served.config);
  const listed = (name: string) => fleet.getByRole("main").getByRole("link", { name, exact: true });
  for (let round = 1; round <= RELOADS; round += 1) {
    const name = `extra-${round}`;
    const valid = `${original}tags = ["round-${round}"]\n[[clusters]]\nname = "${name}"\nkind = "etcd"\nseeds = ["http://127.0.0.1:1"]\n`;
    if (round % 5 === 3) {
      writeFileSync(served.config, `${valid}[nonsense`);
      expect(reload).toThrow("the previous configuration stays in use");
      await expect(listed(`extra-${round - 1}`).first()).toBeVisible();
    } else {
      writeFileSync(served.config, valid);
      reload();
      await expect(listed(name).first()).toBeVisible();
      await expect(listed(`extra-${round - 1}`)).toHaveCount(0);
    }
  }

  for (const counter of counters) expect(await counter()).toBe(0);
  await expect(reason).toHaveValue("Typed before the reloads");
  await cluster.confirmChange("Transfer leadership", "Journey: after the reloads");
  expect(await etcd.leader()).toBe(successor);
});
