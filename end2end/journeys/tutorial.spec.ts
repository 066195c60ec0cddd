// docs/tutorial.md, with the commands that the demo prints. The results are read from the nodes themselves.

import { exec } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 120_000 };

async function paste(command: string) {
  await promisify(exec)(command, LONG);
}

test("the tutorial works as written", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
  test.setTimeout(480_000);
  const demo = await ownDemo();
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);

  await test.step("watch an election", async () => {
    const before = await demo.waitForLeader();
    await paste(await demo.commandBelow("Kill the leader"));
    await expect(cluster.summary).toContainText("Tolerates no more failures", LONG);
    await demo.waitForLeader([before.member]);
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  });

  const stop = await demo.commandBelow("leave it stopped");
  const stopped = /node-\d+/.exec(stop)![0];
  await test.step("repair a lost voter", async () => {
    await paste(stop);
    await page.getByRole("link", { name: "Review plan" }).click(LONG);
    const plan = await PlanPage.opened(page);
    await page.getByRole("button", { name: "Start", exact: true }).click();
    await expect(plan.sentence).toContainText("Succeeded.", LONG);
    expect([await demo.role("node-4"), await demo.role(stopped)]).toEqual(["voter", "learner"]);
  });

  await test.step("restart every member", async () => {
    await paste(await demo.commandBelow("returns as a learner"));
    await cluster.open(demo.address, "demo");
    await expect(cluster.row(stopped)).toContainText("In sync", LONG);
    const members = [...demo.nodes.values()].filter((node) => !node.spare);
    await cluster.openDialog("Rolling restart");
    await (await PlanPage.start(page, "Tutorial")).followCommands(paste);
    for (const { id, pid } of members) expect(demo.nodes.get(id)!.pid, id).not.toBe(pid);
  });

  await test.step("see what happened", async () => {
    for (const path of ["/activity", "/audit"]) {
      await page.goto(`${demo.address}${path}`);
      await expect(page.getByRole("main")).toContainText("Restart all members");
    }
  });
});
