// Replaces a dead member of a real etcd cluster with single changes, by following only the page's banner.

import { expect, test } from "../console/fixtures.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { ClusterPage, type Verb } from "../pages/cluster.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

test("the banner guides the replacement of a dead etcd member", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  test.setTimeout(300_000);
  const console = await ownConsole(etcd.table("keys"));
  const page = await signedIn(console);
  const cluster = await new ClusterPage(page).open(console.address, "keys");
  // The banner of the most urgent issue. A running change has its own.
  const banner = page.locator(".banner:not(.running)");
  const followBanner = async (verb: Verb, fillIn?: () => Promise<void>) => {
    await banner.getByRole("button", { name: verb }).click(LONG);
    await fillIn?.();
    await cluster.confirmChange(verb, `Journey: ${verb}`);
    await cluster.closeAndReadEntries();
  };

  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  await etcd.kill("n2");

  await test.step("remove the dead member", async () => {
    // If n2 was the leader, the election has a banner of its own first.
    await expect(banner.locator(".banner-text")).toContainText("n2 is unreachable.", LONG);
    await expect(banner).toContainText("If n2 does not come back", LONG);
    await cluster.openDetails();
    await checkAccessibility(page, "etcd-repair-dead");
    await followBanner("Remove", () => cluster.dialog.getByLabel("To confirm, type n2").fill("n2"));
  });

  await test.step("add a learner", async () => {
    await expect(banner).toContainText("Add a member as a learner", LONG);
    await checkAccessibility(page, "etcd-repair-removed");
    await followBanner("Add learner", async () => {
      await cluster.dialog.getByLabel("Address of the new member").fill(etcd.spare.peer);
      await cluster.dialog.getByRole("button", { name: "Preview" }).click();
      await checkAccessibility(page, "etcd-repair-preview");
    });
  });

  await test.step("run the start command", async () => {
    const command = banner.getByText(/^etcd --name /);
    await expect(command).toBeAttached(LONG);
    await banner.getByText("What to do").click();
    await expect(command).toBeVisible();
    await checkAccessibility(page, "etcd-repair-added");
    etcd.startNewMember(await command.innerText());
  });

  await test.step("promote it", async () => {
    await expect(banner.getByRole("button", { name: "Promote" })).toBeVisible(LONG);
    await checkAccessibility(page, "etcd-repair-in-sync");
    await followBanner("Promote");
  });

  await expect(cluster.summary).toContainText("Tolerates 1 failure. 3 of 3 voters are replicating.", LONG);
  await expect(banner).toHaveCount(0);
  await checkAccessibility(page, "etcd-repair-done");
  const members = await etcd.members();
  expect(members.map(({ learner }) => learner)).toEqual([false, false, false]);
  expect(members.map(({ name }) => name)).not.toContain("n2");
});
