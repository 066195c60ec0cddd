// The panel of a member of real clusters: healthy, dead and back again.

import { expect, test } from "../console/fixtures.ts";
import { checkScreens } from "../console/screens.ts";
import { ClusterPage } from "../pages/cluster.ts";

test("the panel works by keyboard, by URL and without scripts", async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const opener = cluster.row("node-2").getByRole("link", { name: "node-2" });
  const panel = page.getByRole("dialog", { name: "node-2", exact: true });
  const close = panel.getByRole("link", { name: "Close" });

  for (const isReloaded of [false, true]) {
    await opener.press("Enter");
    await expect(page).toHaveURL(/\?member=node-2$/);
    await expect(panel.getByRole("img", { name: /^Lag in the last \d+ min/ })).toBeVisible();
    if (isReloaded) await page.reload();
    await expect(close).toBeFocused();

    await test.step("updates keep the focus and the open identifiers", async () => {
      const toggle = panel.getByText("Addresses, ID and indexes");
      await expect(panel.getByText("Reported leader")).toBeHidden();
      await toggle.press("Enter");
      for (let update = 0; update < 2; update++) await page.waitForResponse(/api\/ui\/member/);
      await expect(toggle).toBeFocused();
      await expect(panel.getByText("Reported leader")).toBeVisible();
    });

    await test.step("Escape closes a dialog, a menu and the panel in turn", async () => {
      const maintenance = panel.getByRole("button", { name: "Maintenance" });
      await maintenance.press("Enter");
      await expect(page.getByRole("button", { name: "Cancel" })).toBeFocused();
      await page.keyboard.press("Escape");
      await expect(maintenance).toBeFocused();
      await panel.getByLabel("More actions").press("Enter");
      await page.keyboard.press("Escape");
      await expect(panel.getByLabel("More actions")).toBeFocused();
      await page.keyboard.press("Escape");
      await expect(page).not.toHaveURL(/member=/);
      await expect(opener).toBeFocused();
    });
  }

  await opener.click();
  await expect(close).toBeFocused();
  const still = await signedIn(demo, { javaScriptEnabled: false, viewport: { width: 390, height: 844 } });
  await still.goto(page.url());
  await expect(still.getByRole("img", { name: /^Lag in the last \d+ min/ })).toBeVisible();
  expect(await still.getByRole("dialog").boundingBox()).toEqual({ x: 0, y: 0, width: 390, height: 844 });
  await still.getByRole("dialog").getByRole("link", { name: "127.0.0.1" }).click();
  await expect(still.getByRole("main")).toContainText("node-2");

  await page.mouse.click(300, 300);
  await expect(page).not.toHaveURL(/member=/);
});

test("the panel charts a member, and explains its death", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  const served = await ownConsole(etcd.table("keys"));
  const page = await signedIn(served);
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  const leader = await etcd.leader();
  const name = leader === "n3" ? "n2" : "n3";
  await cluster.row(name).getByRole("link", { name }).click();
  const panel = page.getByRole("dialog", { name, exact: true });
  await expect(panel).toContainText(`It follows the leader, ${leader}.`);
  await expect(async () => {
    await etcd.put("key", "value");
    await expect(panel.getByRole("img", { name: /^Disk sync .* [\d.]+ ms now/ })).toBeVisible({ timeout: 500 });
  }).toPass({ timeout: 80_000 });
  await checkScreens(page, "member");

  await etcd.kill(name);
  await expect(panel).toContainText("Why it does not count as a voter");
  await expect(panel.getByRole("img", { name: /^Lag .* no data now/ })).toBeVisible();
  await expect(panel.getByRole("listitem").filter({ hasText: `${name} is unreachable` })).toBeVisible();
  await expect(panel.getByRole("button").first()).toHaveText("Replace…");
  await expect(panel).toContainText(/Version\s*etcd 3/);
  await checkScreens(page, "member-dead");

  await etcd.service("start", name);
  await expect(panel).toContainText("In sync.");
});
