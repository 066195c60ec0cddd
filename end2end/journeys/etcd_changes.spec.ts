// Runs all changes on etcd 3.6. Where etcd needs manual steps, the test follows the instructions on the page.
// After each change, the test reads the result from etcd itself.

import { until } from "../clusters/program.ts";
import { expect, test } from "../console/fixtures.ts";
import { checkAccessibility, tabTo } from "../console/accessibility.ts";
import { Rest } from "../console/quorate.ts";
import { ClusterPage, type CompletedChange } from "../pages/cluster.ts";

/** A timeout for busy machines. */
const LONG = { timeout: 60_000 };

test("runs all changes on etcd", async ({ etcd, ownConsole, signedIn }) => {
  test.setTimeout(300_000);
  const console = await ownConsole(etcd.table("keys"));
  const page = await signedIn(console);
  const cluster = await new ClusterPage(page).open(console.address, "keys");
  const done: CompletedChange[] = [];

  await test.step("one seed address shows all members, roles and lag", async () => {
    await expect(async () => {
      await expect(cluster.leaderRow.getByRole("rowheader")).toHaveText(await etcd.leader(), { timeout: 5_000 });
    }).toPass({ timeout: 60_000 });
    for (const name of etcd.addresses.keys()) await expect(cluster.row(name)).toContainText("In sync", LONG);
    await expect(cluster.summary).toContainText("3 voters");
  });

  let command = "";
  await test.step("the preview of a new member prints its start command", async () => {
    done.push(
      await cluster.change("Add learner", undefined, async (dialog) => {
        await dialog.getByLabel("Address of the new member").fill(etcd.spare.peer);
        await dialog.getByRole("button", { name: "Preview" }).click();
        const printed = dialog.getByText(/^etcd --name /);
        await expect(printed).toBeVisible();
        command = await printed.innerText();
        await checkAccessibility(page, "etcd-add");
      }),
    );
  });
  const added = await until("the learner in etcd's member list", async () => (await etcd.members()).find(({ learner }) => learner));
  expect(added.name).toBe("");

  await test.step("the added member shows as not started", async () => {
    await expect(cluster.row(new URL(etcd.spare.peer).host)).toContainText("Not started", LONG);
    await checkAccessibility(page, "etcd-not-started");
  });

  etcd.startNewMember(command);
  const newMember = /--name (\S+)/.exec(command)![1]!;
  await test.step("once started, it catches up and is promoted", async () => {
    await expect(cluster.row(newMember)).toContainText("In sync", LONG);
    done.push(await cluster.change("Promote", newMember));
    await expect.poll(async () => (await etcd.members()).filter(({ learner }) => learner), LONG).toEqual([]);
  });

  await test.step("it becomes leader", async () => {
    await (await cluster.findButton("Make leader", newMember)).click();
    await expect(cluster.dialog.getByLabel("New leader")).toHaveValue(added.id);
    await cluster.confirmChange("Transfer leadership", "Journey: Make leader");
    done.push({ reason: "Journey: Make leader", ...(await cluster.closeAndReadEntries()) });
    await expect.poll(() => etcd.leader(), LONG).toBe(newMember);
    await expect(cluster.leaderRow.getByRole("rowheader")).toHaveText(newMember, LONG);
  });

  await test.step("a removal lists the process to stop and the data to delete", async () => {
    await cluster.openDialog("Remove", "n3");
    await cluster.dialog.getByLabel("To confirm, type n3").fill("n3");
    await cluster.confirmChange("Remove", "Journey: Remove n3");
    const peer = etcd.addresses.get("n3")!.peer;
    await expect(cluster.dialog).toContainText(`If n3 is running at ${peer}, its process stops within seconds`);
    await expect(cluster.dialog).toContainText("delete its data directory");
    done.push({ reason: "Journey: Remove n3", ...(await cluster.closeAndReadEntries()) });
    await etcd.ended("n3");
    const names = async () => (await etcd.members()).map(({ name }) => name).sort();
    await expect.poll(names, LONG).toEqual([newMember, "n1", "n2"].sort());
    await expect(cluster.row("n3")).toHaveCount(0);
  });

  await test.step("compacts old revisions", async () => {
    done.push(await cluster.change("Compact"));
  });

  await test.step("defragments a member by keyboard only", async () => {
    await tabTo(page, cluster.row("n2").locator("summary"));
    await page.keyboard.press("Enter");
    await tabTo(page, cluster.button("Defragment", "n2"));
    await page.keyboard.press("Enter");
    await expect(cluster.dialog.getByRole("list", { name: "Checks" })).toBeVisible();
    await tabTo(page, cluster.dialog.getByLabel(/^Reason/), true);
    await page.keyboard.type("Journey: by keyboard");
    await page.keyboard.press("Enter");
    await expect(cluster.dialog.getByText("Succeeded", { exact: true })).toBeVisible({ timeout: 60_000 });
    done.push({ reason: "Journey: by keyboard", ...(await cluster.closeAndReadEntries()) });
  });

  await test.step("each change is in the audit log", async () => {
    const { items } = await Rest.withRole(console.address, "auditor", ["--config", console.config]).get("/audit?cluster=keys&limit=1000");
    for (const { reason, intent, outcome } of done) {
      const begun = items.find((entry: any) => entry.seq === intent);
      expect(JSON.stringify(begun)).toContain(reason);
      expect(items.find((entry: any) => entry.seq === outcome)).toMatchObject({ kind: "outcome", outcome: "succeeded" });
    }
  });
});
