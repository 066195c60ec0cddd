// Maintenance on real clusters: the dialog, a request that has to wait, the end, and a dry run in read-only mode.

import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

test("one voter at a time is in maintenance, until it replicates again", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
  test.setTimeout(240_000);
  const demo = await ownDemo();
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const first = (await demo.waitForLeader()).member;
  const second = ["node-1", "node-2"].find((name) => name !== first)!;
  const answer = cluster.dialog.getByRole("list", { name: "Affected clusters" });
  const banners = page.getByRole("region", { name: "Maintenance" });

  await test.step("the leader hands over first", async () => {
    await cluster.openDialog("Maintenance", first);
    await expect(answer.getByText("Ready", { exact: true })).toBeVisible(LONG);
    await cluster.dialog.getByLabel(/^Reason/).fill("Kernel update");
    await cluster.dialog.getByRole("button", { name: "Start", exact: true }).click();
    await expect(cluster.dialog).toBeHidden(LONG);
    expect((await demo.waitForLeader()).member).not.toBe(first);
    await expect(cluster.row(first)).toContainText("In maintenance");
    await expect(banners).toContainText(/Kernel update · requested by \S*admin · until .* UTC/);
  });

  await test.step("its stop raises no alarm", async () => {
    demo.freeze(first);
    await expect(cluster.row(first)).toContainText("Unreachable", LONG);
    await expect(page.locator(".banner:not(.maintenance)")).toHaveCount(0);
    await expect(cluster.row(first).getByRole("button", { name: /^(Remove|Replace)/ })).toHaveCount(0);
  });

  await test.step("another voter has to wait, and its request can be cancelled", async () => {
    await cluster.openDialog("Maintenance");
    await cluster.dialog.getByLabel("What to stop").selectOption({ label: `Member ${second}` });
    await cluster.dialog.getByLabel("Kind of work").selectOption({ label: "Restart the process" });
    await expect(cluster.dialog).toContainText("--expect restart");
    await expect(answer).toContainText(second);
    await expect(answer.getByText("Not now", { exact: true })).toBeVisible();
    await cluster.dialog.getByLabel(/^Reason/).fill("New disk");
    await cluster.dialog.getByRole("button", { name: "Start when safe" }).click();
    await expect(banners).toContainText(`Do not stop ${second}`);
    await expect(page.locator(".banner")).toHaveCount(1);
    await banners.getByText(`Do not stop ${second}`).click();
    await banners.getByRole("button", { name: "Cancel request" }).click();
    await expect(banners).not.toContainText("New disk");
    await cluster.waitUntilLive();
  });

  await test.step("it is ended without scripts, and ends once the member is back", async () => {
    const still = await signedIn(demo, { javaScriptEnabled: false });
    await still.goto(`${demo.address}/clusters/demo`);
    await still.getByRole("button", { name: "End maintenance" }).click();
    await expect(still.locator(".banner-text")).toContainText("is ending");
    await new ClusterPage(still).openDetails();
    const force = still.getByRole("button", { name: "Force end", exact: true });
    await expect(still.getByText("Force end…")).toBeVisible();
    await expect(force).toBeHidden();
    await still.getByText("Force end…").click();
    await expect(force).toBeVisible();
    await expect(banners).toContainText("is ending");
    demo.resume(first);
    await expect(banners).toHaveCount(0, LONG);
    await expect(cluster.row(first)).not.toContainText("In maintenance");
  });

  await page.goto(`${demo.address}/changes`);
  const listed = page.getByRole("region", { name: "Maintenance" });
  await expect(listed.getByText("Ended", { exact: true })).toHaveCount(2);
});

test("a read-only cluster offers a dry run instead of a maintenance", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  test.setTimeout(240_000);
  const console = await ownConsole(`${etcd.table("keys")}\nread_only = true`);
  const page = await signedIn(console);
  const cluster = await new ClusterPage(page).open(console.address, "keys");
  const leader = await etcd.leader();
  const [target, other] = [...etcd.addresses.keys()].filter((name) => name !== leader) as [string, string];
  const dialog = await cluster.openDialog("Maintenance", target);
  await expect(dialog).toContainText(`By the last poll, ${target} may stop.`, LONG);
  await expect(dialog.getByLabel(/^Reason/)).toBeHidden();
  await checkAccessibility(page, "maintenance-read-only");

  // The answer follows the cluster, also if nothing in the dialog was touched.
  await etcd.kill(other);
  await expect(dialog).toContainText(`Do not stop ${target}`, LONG);
  await etcd.service("start", other);
  await expect(dialog).toContainText(`By the last poll, ${target} may stop.`, LONG);

  const dryRun = dialog.getByRole("button", { name: "Dry run" });
  await dryRun.click();
  await expect(dialog).toContainText(`It is safe to stop ${target} now.`, LONG);

  await etcd.kill(other);
  await dryRun.click();
  await expect(dialog).toContainText(`Do not stop ${target}`, LONG);
  await expect(dialog.getByRole("checkbox")).toBeHidden();
  await expect(dryRun).toBeEnabled(LONG);

  // The refusal of the dry run stays, although the polls in a second dialog permit the stop again.
  await etcd.service("start", other);
  const second = await new ClusterPage(await page.context().newPage()).open(console.address, "keys");
  const polled = await second.openDialog("Maintenance", target);
  await expect(polled).toContainText(`By the last poll, ${target} may stop.`, LONG);
  await page.waitForResponse("**/maintenance-preview");
  await page.waitForResponse("**/maintenance-preview");
  await expect(dialog).toContainText(`Do not stop ${target}`);
  await dryRun.click();
  await expect(dialog).toContainText(`It is safe to stop ${target} now.`, LONG);
});
