// Real nodes of a program that raftadmin administers. raftadmin has no authentication, and the page warns
// about that. Each change is compared with Raft's own state.

import { Raftadmin } from "../clusters/raftadmin.ts";
import { expect, test as base } from "../console/fixtures.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { ClusterPage } from "../pages/cluster.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

const test = base.extend<{ queue: Raftadmin }>({
  queue: [
    async ({}, use, info) => {
      const queue = await Raftadmin.start(info.outputPath("queue"));
      await use(queue);
      await queue.stop();
    },
    { scope: "test", timeout: 120_000 },
  ],
});

test("runs all changes through raftadmin", { tag: "@full" }, async ({ queue, ownConsole, signedIn }) => {
  test.setTimeout(240_000);
  const address = await queue.startSpare("b");
  const console = await ownConsole(`[[clusters]]
name = "queue"
kind = "raftadmin"
seeds = ["http://${queue.address("a")}"]
join_allowed = ["${address}"]`);
  const page = await signedIn(console);
  const cluster = await new ClusterPage(page).open(console.address, "queue");
  const leader = cluster.leaderRow.getByRole("rowheader");
  await expect(leader).toHaveText("a", LONG);

  await test.step("the page warns about missing authentication", async () => {
    await expect(page.getByRole("main")).toContainText("raftadmin has no authentication");
    await checkAccessibility(page, "raftadmin");
  });

  await test.step("adds a learner by address and id", async () => {
    await cluster.change("Add learner", undefined, async (dialog) => {
      await dialog.getByLabel("Address of the new member").fill(address);
      await dialog.getByLabel(/^Member ID/).fill("b");
      await dialog.getByRole("button", { name: "Preview" }).click();
    });
    await expect.poll(() => queue.votes("a"), LONG).toEqual({ a: true, b: false });
    await expect(cluster.row("b")).toContainText("In sync", LONG);
  });

  await test.step("promotes it", async () => {
    await cluster.change("Promote", "b");
    await expect.poll(() => queue.votes("a"), LONG).toEqual({ a: true, b: true });
  });

  await test.step("it becomes leader", async () => {
    await cluster.change("Transfer leadership", "a", async (dialog) => {
      await expect(dialog.getByLabel("New leader")).toHaveValue("b");
    });
    await expect.poll(() => queue.leader("b"), LONG).toBe("b");
    await expect(leader).toHaveText("b", LONG);
  });

  await test.step("removes the previous leader", async () => {
    await cluster.change("Remove", "a", async (dialog) => {
      await dialog.getByLabel("To confirm, type a").fill("a");
    });
    await expect.poll(() => queue.votes("b"), LONG).toEqual({ b: true });
    await expect(cluster.row("a")).toHaveCount(0, LONG);
  });
});
