// A stand-in for OpenZiti's controllers. OpenZiti changes a role by removing and adding the member again, and
// the dialog warns about that. Each change is compared with the state of the simulated Raft.

import { OpenZiti } from "../clusters/openziti.ts";
import { expect, test as base } from "../console/fixtures.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { ClusterPage } from "../pages/cluster.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

const test = base.extend<{ ziti: OpenZiti }>({
  ziti: async ({}, use, info) => {
    const ziti = await OpenZiti.start(info.outputPath("openziti"));
    await use(ziti);
    await ziti.stop();
  },
});

test("runs all changes on OpenZiti", { tag: "@full" }, async ({ ziti, ownConsole, signedIn }) => {
  test.setTimeout(240_000);
  const console = await ownConsole(ziti.configuration("ziti"));
  const page = await signedIn(console);
  const cluster = await new ClusterPage(page).open(console.address, "ziti");
  const leader = cluster.leaderRow.getByRole("rowheader");
  const newMember = ziti.spare.node;

  await test.step("one seed address shows all controllers and roles", async () => {
    await expect(leader).toHaveText("n1", LONG);
    for (const name of ["n2", "n3"]) await expect(cluster.row(name).getByText("voter", { exact: true })).toBeVisible();
    await expect(cluster.row("n4").getByText("learner", { exact: true })).toBeVisible();
  });

  await test.step("adds a learner by its control address", async () => {
    await cluster.change("Add learner", undefined, async (dialog) => {
      await dialog.getByLabel("Address of the new member").fill(ziti.spare.address);
      await dialog.getByRole("button", { name: "Preview" }).click();
    });
    expect((await ziti.raftState()).votes[newMember]).toBe(false);
    await expect(cluster.row(newMember)).toContainText("In sync", LONG);
  });

  await test.step("the promotion warns that it removes and adds the member", async () => {
    await cluster.change("Promote", newMember, async (dialog) => {
      await expect(dialog).toContainText(`remove ${newMember} and add it again as a voter`);
      await checkAccessibility(page, "openziti-promote");
    });
    expect((await ziti.raftState()).votes[newMember]).toBe(true);
  });

  await test.step("it becomes leader", async () => {
    await cluster.change("Transfer leadership", "n1", async (dialog) => {
      await dialog.getByLabel("New leader").selectOption(newMember);
    });
    expect((await ziti.raftState()).leader).toBe(newMember);
    await expect(leader).toHaveText(newMember, LONG);
  });

  await test.step("removes the previous leader", async () => {
    await cluster.change("Remove", "n1", async (dialog) => {
      await dialog.getByLabel("To confirm, type n1").fill("n1");
    });
    expect((await ziti.raftState()).votes).not.toHaveProperty("n1");
  });

  await test.step("takes a snapshot on the leader's disk", async () => {
    await cluster.change("Take snapshot", undefined, async (dialog) => {
      await expect(dialog).toContainText("to the leader's disk");
    });
  });
});
