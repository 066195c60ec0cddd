// Readiness of a real etcd cluster: from the fleet to a missing line, whose copied fix completes it.

import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "../console/fixtures.ts";
import { run } from "../console/quorate.ts";
import { checkScreens } from "../console/screens.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

/** Long enough for a check in the background. */
const LONG = { timeout: 90_000 };

test("the copied fix of a line makes it ready", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  const served = await ownConsole(`${etcd.table("keys")}\nhosts = { deployment = "systemd", unit = "etcd" }`);
  const page = await signedIn(served, { permissions: ["clipboard-read", "clipboard-write"] });
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  const line = (name: string, where = page) => where.getByRole("listitem").filter({ has: where.getByRole("heading", { name }) });
  const mark = (name: string, where = page) => line(name, where).getByRole("img");
  const fleet = await signedIn(served);
  const score = fleet.getByTitle("Readiness of keys");

  await test.step("the cluster's page leads to seven lines", async () => {
    await page.getByTitle("Readiness of keys").click();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText("Readiness of keys");
    await expect(page.getByRole("region", { name: "If it happened now" }).getByRole("listitem")).toHaveCount(7);
    await expect(mark("Lose a member")).toHaveAccessibleName("Ready");
    await expect(mark("Reach somebody")).toHaveAccessibleName("Missing");
    await expect(page.getByRole("region", { name: "Installation" })).toContainText("quorate ctl inspect keys");
    await expect(score).toHaveText("1 of 7", LONG);
    await checkScreens(page, "readiness");
  });

  await test.step("the zones are copied, filled in and applied", async () => {
    await line("Lose a zone").getByRole("button", { name: /^Copy/ }).click();
    await expect(line("Lose a zone").getByRole("status")).toHaveText("Copied");
    const copied = await page.evaluate(() => navigator.clipboard.readText());
    const zones = copied.replace(/\w+ZONE/g, (_, position) => `zone-${position}`);
    writeFileSync(served.config, readFileSync(served.config, "utf8").replace('name = "keys"', `$&\n${zones}`));
    run("reload", "--config", served.config);
    await expect(mark("Lose a zone")).toHaveAccessibleName("Ready", LONG);
    await expect(score).toHaveText("2 of 7");
  });

  await test.step("the open page follows a failure", async () => {
    await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "Check again" }).click()]);
    await expect(liveStatus(page)).toBeVisible();
    await etcd.kill("n3");
    await expect(mark("Lose a member")).toHaveAccessibleName("Missing", LONG);
    await page.getByRole("banner").getByRole("link", { name: "keys" }).click();
    await expect(cluster.row("n3")).toBeVisible();
  });

  await test.step("the lines and the runbook need no scripts", async () => {
    const still = await signedIn(served, { javaScriptEnabled: false });
    await still.getByTitle("Readiness of keys").click();
    await expect(mark("Lose a member", still)).toHaveAccessibleName("Missing");
    await still.getByRole("link", { name: "Print runbook" }).click();
    await expect(still.getByRole("region", { name: "Recover from" })).toBeVisible();
  });
});
