// Plans on real etcd and OpenBao. Each test does only what the page asks for, and reads the result from the
// cluster itself.

import type { OpenBao } from "../clusters/openbao.ts";
import { until } from "../clusters/program.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };
const FULL = { tag: "@full" };

test.describe.configure({ timeout: 300_000 });

/** The member of "Restart n2 on 127.0.0.1." */
function restarted(task: string): string {
  const member = /^Restart (\S+) on /.exec(task)?.[1];
  if (member === undefined) throw new Error(`not a restart: ${task}`);
  return member;
}

async function replaceFromBanner(cluster: ClusterPage) {
  await cluster.page.locator(".banner").getByRole("button", { name: "Replace member" }).click(LONG);
}

test.describe("plans on etcd", () => {
  test("replaces a dead member with one dialog and one pasted command", async ({ etcd, ownConsole, signedIn }) => {
    const served = await ownConsole(etcd.table("keys"));
    const page = await signedIn(served);
    const cluster = await new ClusterPage(page).open(served.address, "keys");
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    await etcd.kill("n2");

    await replaceFromBanner(cluster);
    const plan = await PlanPage.start(page, "Journey: its disk is broken", etcd.spare.peer);
    await expect(page.getByRole("heading", { level: 1 })).toHaveText(/^Replace n2 in \S+$/);
    await expect(page.locator(".top-here")).toContainText("Replace n2");
    const tasks = await plan.follow(async () => etcd.startNewMember(await plan.command.innerText()));

    expect(tasks).toEqual(["Start etcd on 127.0.0.1."]);
    const members = await etcd.members();
    expect(members.map(({ learner }) => learner)).toEqual([false, false, false]);
    expect(members.map(({ name }) => name)).not.toContain("n2");
  });

  test("replaces the leader, with a pause in a browser without scripts", FULL, async ({ etcd, ownConsole, signedIn }) => {
    const served = await ownConsole(etcd.table("keys"));
    const page = await signedIn(served);
    const cluster = await new ClusterPage(page).open(served.address, "keys");
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    const leader = await etcd.leader();
    const dialog = await cluster.openDialog("Replace member", leader);
    await dialog.getByLabel(/^Address of the new member/).fill(etcd.spare.peer);
    await dialog.getByRole("button", { name: "Preview" }).click();
    await expect(dialog.getByRole("list", { name: "Steps" })).toContainText(`Remove ${leader}`, LONG);
    await checkAccessibility(page, "plan-dialog");
    const plan = await PlanPage.start(page, "Journey: new hardware");
    await expect(plan.command).toBeVisible(LONG);
    await checkAccessibility(page, "plan-waiting");
    const command = await plan.command.innerText();

    await test.step("without scripts, the cluster links to the plan, which can be paused and resumed", async () => {
      const still = await signedIn(served, { javaScriptEnabled: false });
      await still.goto(`${served.address}/clusters/keys`);
      await expect(still.locator(".banner")).toHaveCount(1);
      await still.getByRole("link", { name: "Open plan" }).click();
      await expect(still.getByRole("main")).toContainText(command);
      await still.getByRole("button", { name: "Pause" }).click();
      await expect(plan.sentence).toContainText("Paused by ");
      await expect(plan.command).toHaveCount(0);
      await still.getByRole("button", { name: "Resume" }).click();
      await expect(plan.command).toBeVisible(LONG);
    });

    etcd.startNewMember(command);
    // A removed member of etcd stops by itself.
    await expect(plan.sentence).toContainText("Succeeded.", { timeout: 120_000 });
    const members = await etcd.members(etcd.spare.client);
    expect(members.map(({ learner }) => learner)).toEqual([false, false, false]);
    expect(members.map(({ name }) => name)).not.toContain(leader);

    await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Changes" }).click();
    await expect(page.getByRole("region", { name: "Plans" })).toContainText(`Replace ${leader}`);
    await page.getByRole("region", { name: "Done" }).getByRole("link", { name: `Remove ${leader}` }).click();
    await page.getByRole("link", { name: "Open plan" }).click();
    await expect(plan.sentence).toContainText("Succeeded.");
  });

  test("restarts all members, the leader last", FULL, async ({ etcd, ownConsole, signedIn }) => {
    const served = await ownConsole(etcd.table("keys"));
    const page = await signedIn(served);
    const cluster = await new ClusterPage(page).open(served.address, "keys");
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    const leader = await etcd.leader();
    await cluster.openDialog("Rolling restart");
    await expect(cluster.dialog.getByRole("list", { name: "Steps" })).toBeVisible(LONG);
    await checkAccessibility(page, "rolling-restart-dialog");
    const plan = await PlanPage.start(page, "Journey: kernel update");
    const members = (await plan.follow((task) => etcd.restart(restarted(task)))).map(restarted);
    expect(members.at(-1)).toBe(leader);
    expect(members.sort()).toEqual(["n1", "n2", "n3"]);
  });
});

test.describe("plans on OpenBao", FULL, () => {
  const voters = async (bao: OpenBao) => {
    const servers = await until("OpenBao's own configuration", () => bao.configuration());
    return servers.filter(({ voter }) => voter).map(({ node_id }) => node_id).sort();
  };

  for (const isDead of [true, false]) {
    test(`replaces a ${isDead ? "dead" : "live"} member`, async ({ openbao: bao, openbaoConsole: served, signedIn }) => {
      const page = await signedIn(served);
      const cluster = await new ClusterPage(page).open(served.address, "bao");
      await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
      if (isDead) {
        await bao.run("stop", "n2");
        await replaceFromBanner(cluster);
      } else {
        await cluster.openDialog("Replace member", "n2");
      }
      const plan = await PlanPage.start(page, "Journey: new hardware", bao.fresh.api);
      // The new node runs already, and unseals itself.
      await plan.follow(async (task) => {
        if (task.startsWith("Stop n2 ")) await bao.run("stop", "n2");
      });
      expect(await voters(bao)).toEqual(["n1", "n3", bao.fresh.node]);
    });
  }

  test("restarts all members", async ({ openbao: bao, openbaoConsole: served, signedIn }) => {
    const page = await signedIn(served);
    const cluster = await new ClusterPage(page).open(served.address, "bao");
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    await cluster.openDialog("Rolling restart");
    const plan = await PlanPage.start(page, "Journey: kernel update");
    const isRestart = (task: string) => task.startsWith("Restart ");
    const tasks = await plan.follow(async (task) => {
      // A node that starts is sealed for a moment, and unseals itself.
      if (!isRestart(task)) return;
      await bao.run("stop", restarted(task));
      // A stop alone proves no restart.
      await page.waitForTimeout(2_000);
      await expect(plan.sentence).toContainText(task, LONG);
      await bao.run("start", restarted(task));
    });
    expect(tasks.filter(isRestart).map(restarted).sort()).toEqual(["n1", "n2", "n3", "n4"]);
    expect(await voters(bao)).toEqual(["n1", "n2", "n3"]);
  });
});
