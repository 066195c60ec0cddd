// A policy on real etcd: it proposes the repair, and a person starts it. The result is read from the cluster itself.

import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

test("a policy proposes to replace a dead voter, and can be paused", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  test.setTimeout(300_000);
  await etcd.addLearner();
  const served = await ownConsole(`${etcd.table("keys")}
zones = { n1 = "a", n2 = "b", "n*" = "c" }

[clusters.policy]
mode = "propose"
voters = 3
replace_after = "5s"`);
  const page = await signedIn(served);
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  const policy = page.getByRole("form", { name: "Policy" });
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  await expect(cluster.row("n4")).toContainText(/in sync/i, LONG);
  await expect(policy).toContainText("The policy", LONG);

  await test.step("each zone says whether its loss is tolerated", async () => {
    await page.getByRole("link", { name: "Zones" }).click();
    await expect(page.getByText("Loss tolerated")).toHaveCount(3);
    await checkAccessibility(page, "policy-zones");
  });

  await test.step("it can be paused and resumed without scripts", async () => {
    const still = await signedIn(served, { javaScriptEnabled: false });
    await still.goto(`${served.address}/clusters/keys`);
    await still.getByRole("button", { name: "Pause" }).click();
    await expect(policy).toContainText(/paused/i);
    await checkAccessibility(page, "policy-paused");
    await still.getByRole("button", { name: "Resume" }).click();
    await expect(policy.getByRole("button", { name: "Pause" })).toBeVisible();
  });

  const review = page.locator(".banner").getByRole("link", { name: "Review plan" });
  // n1 is the seed.
  const dead = (await etcd.leader()) === "n2" ? "n3" : "n2";
  await test.step("it proposes a plan, and changes nothing", async () => {
    await etcd.kill(dead);
    await expect(review).toBeVisible(LONG);
    await expect(page.locator(".banner-text")).toContainText(`${dead} is unreachable.`);
    await expect(policy).toBeHidden();
    await cluster.openDetails();
    await expect(policy).toContainText(dead);
    await checkAccessibility(page, "policy-proposed");
    expect(await etcd.members()).toContainEqual(expect.objectContaining({ name: "n4", learner: true }));
  });

  await test.step("a person starts the plan", async () => {
    await review.click();
    const plan = await PlanPage.opened(page);
    await expect(plan.sentence).toContainText("Waiting for review");
    await expect(page.getByRole("button", { name: "Dismiss" })).toBeVisible();
    await page.getByRole("button", { name: "Start", exact: true }).click();
    await expect(plan.sentence).toContainText("Succeeded.", { timeout: 120_000 });
  });

  const members = await etcd.members();
  expect(members.map(({ learner }) => learner)).toEqual([false, false, false]);
  expect(members.map(({ name }) => name)).not.toContain(dead);
  await cluster.open(served.address, "keys");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  await expect(policy).toContainText("The policy");
});
