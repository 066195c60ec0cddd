// All changes on the demo cluster, each checked against the nodes' own state and the audit log.

import { BrowserErrors, expect, test } from "../console/fixtures.ts";
import { Rest } from "../console/quorate.ts";
import { ClusterPage, type Verb } from "../pages/cluster.ts";

test("runs all changes on the demo cluster", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const rest = Rest.withRole(demo.address, "auditor", ["--data", demo.data]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const spare = demo.spare;
  const done: { verb: Verb; action: string; reason: string; intent: number; outcome: number }[] = [];

  const change = async (verb: Verb, action: string, member: string | undefined, prepare?: () => Promise<void>) => {
    const reason = `Journey: ${verb} ${member ?? ""}`.trim();
    await test.step(`${verb} ${member ?? ""}`, async () => {
      await cluster.openDialog(verb, member);
      await prepare?.();
      await cluster.confirmChange(verb, reason);
      done.push({ verb, action, reason, ...(await cluster.closeAndReadEntries()) });
    });
  };

  await change("Add learner", "add_learner", undefined, async () => {
    await cluster.dialog.getByLabel("Address of the new member").fill(spare.address);
    await cluster.dialog.getByRole("button", { name: "Preview" }).click();
  });
  expect(await demo.role(spare.id)).toBe("learner");
  await expect(cluster.row(spare.id).getByText("learner", { exact: true })).toBeVisible();

  await change("Promote", "promote", spare.id);
  expect(await demo.role(spare.id)).toBe("voter");
  await expect(cluster.row(spare.id).getByText("voter", { exact: true })).toBeVisible();

  const before = await demo.waitForLeader();
  await change("Transfer leadership", "transfer", before.member, async () => {
    await cluster.dialog.getByLabel("New leader").selectOption(spare.id);
  });
  expect((await demo.waitForLeader()).member).toBe(spare.id);
  await expect(cluster.leaderRow).toContainText(spare.id);

  await change("Demote", "demote", before.member);
  expect(await demo.role(before.member)).toBe("learner");
  await expect(cluster.row(before.member).getByText("learner", { exact: true })).toBeVisible();

  await change("Remove", "remove", before.member, async () => {
    await cluster.dialog.getByLabel(`To confirm, type ${before.member}`).fill(before.member);
  });
  expect(await demo.role(before.member)).toBe("gone");
  await expect(cluster.row(before.member)).toHaveCount(0);

  const applied = (await demo.waitForLeader()).applied_index!;
  await change("Take snapshot", "snapshot", undefined);
  expect((await demo.waitForLeader()).snapshot?.index).toBeGreaterThanOrEqual(applied);

  await test.step("each change has an intent and an outcome in the audit log", async () => {
    await page.goto(`${demo.address}/audit`);
    for (const { reason } of done) await expect(page.getByRole("main")).toContainText(reason);
    const { items } = await rest.get("/audit?cluster=demo&limit=1000");
    for (const { action, reason, intent, outcome } of done) {
      const begun = items.find((entry: any) => entry.seq === intent);
      const ended = items.find((entry: any) => entry.seq === outcome);
      expect(begun, `intent of ${action}`).toMatchObject({ kind: "intent", action });
      expect(ended, `outcome of ${action}`).toMatchObject({ kind: "outcome", action, outcome: "succeeded" });
      expect(JSON.stringify(begun)).toContain(reason);
      expect(begun.change).toBe(ended.change);
      expect(outcome).toBeGreaterThan(intent);
    }
    await page.goto(`${demo.address}/audit/${done[1]!.intent}`);
    await expect(page.getByRole("main")).toContainText(done[1]!.reason);
    await expect(page.getByRole("main")).toContainText("State at that time");
  });
});

test("finds its change when the response is lost", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const rest = Rest.withRole(demo.address, "auditor", ["--data", demo.data]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const before = await demo.waitForLeader();
  BrowserErrors.of(page)?.expect(/\/api\/ui\/submit\)/);
  await page.route(
    /\/api\/ui\/submit$/,
    async (route) => {
      await route.fetch();
      await expect.poll(async () => (await demo.waitForLeader()).member).not.toBe(before.member);
      await route.abort();
    },
    { times: 1 },
  );

  const dialog = await cluster.openDialog("Transfer leadership", before.member);
  await dialog.getByLabel(/^Reason/).fill("Journey: a lost response");
  const confirm = dialog.getByRole("button", { name: "Transfer leadership", exact: true });
  await expect(confirm).not.toHaveAttribute("aria-disabled", "true", { timeout: 20_000 });
  await confirm.click();
  await expect(dialog).toContainText("It is unknown whether", { timeout: 20_000 });
  expect(await dialog.innerText()).not.toContain("Nothing was changed");
  await expect(dialog.getByText("Succeeded", { exact: true })).toBeVisible({ timeout: 45_000 });
  const { items } = await rest.get("/audit?cluster=demo&limit=1000");
  expect(items.filter((entry: any) => entry.kind === "intent" && entry.action === "transfer")).toHaveLength(1);
});

test("a refused change shows the reason and is disabled", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const leader = await demo.waitForLeader();

  const demote = await cluster.findButton("Demote", leader.member);
  await expect(demote).toHaveAttribute("aria-disabled", "true");
  await expect(demote).toContainText("Transfer leadership first");
  expect(await demo.role(leader.member)).toBe("voter");
});

test("an open dialog is disabled when the cluster changes", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo(["--restart-after", "0"]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const leader = await demo.waitForLeader();
  const dialog = await cluster.openDialog("Promote", "node-4");
  await expect(dialog.getByRole("list", { name: "Checks" })).toBeVisible();
  await dialog.getByLabel(/^Reason/).fill("Decided before the leader died");

  demo.kill(leader.member);
  await expect(dialog.getByText("The cluster has changed since this preview.")).toBeVisible({ timeout: 15_000 });
  await expect(dialog.getByRole("button", { name: "Promote", exact: true })).toHaveAttribute("aria-disabled", "true");
  expect(await demo.role("node-4")).toBe("learner");
});
