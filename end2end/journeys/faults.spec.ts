// Failures of nodes and of the console, and how fast the page shows them.

import { expect, test } from "../console/fixtures.ts";
import { until } from "../clusters/program.ts";
import { ClusterPage, recordLeader, shownLeaders } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

for (const [how, fault] of [["killed", "kill"], ["frozen", "freeze"]] as const) {
  test(`shows the new leader after the old one was ${how}`, { tag: "@full" }, async ({ ownDemo, signedIn }) => {
    const demo = await ownDemo(["--restart-after", "0"]);
    const page = await signedIn(demo);
    const cluster = await new ClusterPage(page).open(demo.address, "demo");
    const old = await demo.waitForLeader();
    await expect(cluster.leaderRow).toContainText(old.member);
    await recordLeader(page);

    const failedAt = Date.now();
    demo[fault](old.member);
    const elected = await demo.waitForLeader([old.member]);
    const electedAt = Date.now();
    expect(elected.term).toBeGreaterThan(old.term);
    await expect(cluster.leaderRow).toContainText(elected.member);

    const shown = await shownLeaders(page);
    const gone = shown.find((moment) => moment.at >= failedAt && moment.leader !== old.member);
    const fresh = shown.find((moment) => moment.at >= failedAt && moment.leader === elected.member);
    // The targets are 3 s and 1 s; `cargo xtask bench` measures them. The limits here are four times as
    // long, so that the test does not fail on a busy machine.
    const oldShown = gone!.at - failedAt;
    const newLate = fresh!.at - electedAt;
    test.info().annotations.push({ type: "ms", description: `old shown for ${oldShown}, new late by ${newLate}` });
    expect(oldShown, "the old one was shown for so many ms").toBeLessThanOrEqual(12_000);
    expect(newLate, "the new one was shown so many ms after it led").toBeLessThanOrEqual(4_000);

    await expect(cluster.row(old.member).getByText("unreachable")).toBeVisible();
    await expect(cluster.summary).toContainText(/2 of 3 voters are replicating/);
  });
}

test("shows the recovery of a killed node without a reload", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo(["--restart-after", "2s"]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const leader = await demo.waitForLeader();
  const victim = ["node-1", "node-2", "node-3"].find((id) => id !== leader.member)!;
  const before = demo.nodes.get(victim)!.pid;

  demo.kill(victim);
  await expect(cluster.row(victim).getByText("unreachable")).toBeVisible();
  await until("the demo prints its new process id", async () => (demo.nodes.get(victim)!.pid !== before ? true : undefined));
  await expect(cluster.row(victim).getByText("In sync")).toBeVisible({ timeout: 20_000 });
  await expect(cluster.summary).toContainText(/3 of 3 voters are replicating/);
});

test("disables changes while the majority is lost", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo(["--restart-after", "0"]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const voters = ["node-1", "node-2", "node-3"];
  const leader = await demo.waitForLeader();
  const frozen = voters.filter((id) => id !== leader.member);

  for (const id of frozen) demo.freeze(id);
  await expect(cluster.leaderRow).toHaveCount(0);
  await expect(cluster.summary).toContainText(/1 of 3/);
  const promote = cluster.button("Promote", "node-4");
  await expect(promote).toHaveAttribute("aria-disabled", "true");

  await cluster.openDetails();
  await page.getByRole("link", { name: "Open the recovery guide" }).click();
  await expect(page.getByRole("heading", { name: "Quorum is lost" })).toBeInViewport();
  await cluster.open(demo.address, "demo");

  for (const id of frozen) demo.resume(id);
  await expect(cluster.leaderRow).toHaveCount(1, { timeout: 20_000 });
  await expect(promote).not.toHaveAttribute("aria-disabled", "true", { timeout: 20_000 });
});

test("reconnects after the console was unreachable", { tag: "@full" }, async ({ ownDemo, signedIn, browserErrors }) => {
  const demo = await ownDemo();
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  browserErrors.expect(/ERR_INTERNET_DISCONNECTED|ERR_CONNECTION|ERR_NETWORK|Failed to load/);

  await page.context().setOffline(true);
  await page.evaluate(() => dispatchEvent(new Event("offline")));
  process.kill(demo.pid, "SIGSTOP");
  await expect(page.getByText(/Reconnecting|Quorate unreachable/)).toBeVisible({ timeout: 30_000 });
  process.kill(demo.pid, "SIGCONT");
  await page.context().setOffline(false);
  await expect(liveStatus(page)).toBeVisible({ timeout: 30_000 });
  await expect(cluster.leaderRow).toHaveCount(1);
});
