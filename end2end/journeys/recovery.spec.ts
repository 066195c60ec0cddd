// Recoveries of real etcd and OpenBao. Each test knows only the page: it runs the printed commands as they are,
// and reads the result from the cluster itself.

import { rmSync } from "node:fs";
import type { Page } from "@playwright/test";
import { Machines } from "../clusters/machines.ts";
import { OpenBao } from "../clusters/openbao.ts";
import { until } from "../clusters/program.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, folderOf, test as base } from "../console/fixtures.ts";
import { Rest } from "../console/quorate.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };
const FULL = { tag: "@full" };

const test = base.extend<{ etcdMachines: Machines; baoMachines: Machines }>({
  openbao: async ({}, use, info) => {
    const bao = await OpenBao.startWithShamir(folderOf(info.outputPath(), "openbao"));
    await use(bao);
    await bao.stop();
  },
  baoMachines: async ({ openbao }, use, info) => {
    const machines = await Machines.start(folderOf(info.outputPath(), "terminal"), (command, id) => openbao.run(command, id));
    await use(machines);
    machines.stop();
  },
  etcdMachines: async ({ etcd }, use, info) => {
    const machines = await Machines.start(folderOf(info.outputPath(), "terminal"), (command, name) => etcd.service(command, name));
    await use(machines);
    machines.stop();
  },
});

test.describe.configure({ timeout: 300_000 });

async function recoverFromBanner(page: Page) {
  // Starting the members comes first. The banner changes its subject while the outage becomes certain.
  await expect(async () => {
    await new ClusterPage(page).openDetails();
    await page.locator(".banner").getByRole("link", { name: "Recover…" }).click({ timeout: 2_000, noWaitAfter: true });
  }).toPass(LONG);
  await expect(page.getByRole("heading", { level: 1 })).toContainText("Recovery of", LONG);
}

async function start(page: Page, name: string) {
  await page.getByLabel(/^To confirm, type/).fill(name);
  await page.getByRole("button", { name: "Start recovery" }).click();
}

test("a healthy cluster has a runbook that prints, also without scripts", FULL, async ({ etcd, etcdMachines, ownConsole, signedIn }) => {
  const served = await ownConsole(etcd.table("keys") + etcdMachines.table(etcd.dataDir("{name}")));
  const page = await signedIn(served, { permissions: ["clipboard-read", "clipboard-write"] });
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  await page.locator("header.head summary").click();
  await page.getByRole("link", { name: "Recovery…" }).click();

  await expect(page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Snapshots" })).toBeVisible();
  await expect(page.getByRole("region", { name: "Choose a source" })).toBeVisible();
  await page.getByRole("region", { name: "Recover from" }).getByRole("link", { name: "n1" }).click();
  const button = page.getByRole("button", { name: "Start recovery" });
  await expect(button).toBeDisabled();
  await expect(button).toHaveAccessibleDescription(/\S/);
  await checkAccessibility(page, "recovery-runbook");
  const restore = (page: Page) =>
    page.getByRole("listitem").filter({ hasText: /Rebuild n\d/ }).locator(".command", { hasText: "snapshot restore" });
  await restore(page).getByRole("button", { name: /^Copy/ }).click();
  await expect(restore(page).getByRole("status")).toHaveText("Copied");
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(await restore(page).locator("code").textContent());
  await page.emulateMedia({ media: "print" });
  await expect(restore(page)).toBeVisible();
  await expect(page.getByRole("button")).toHaveCount(0);

  const still = await signedIn(served, { javaScriptEnabled: false });
  await still.goto(page.url());
  const sources = still.getByRole("region", { name: "Recover from" });
  await sources.getByRole("link", { name: "n2" }).click();
  await expect(sources.getByRole("listitem").filter({ hasText: "Chosen" })).toContainText("n2");
  await expect(restore(still)).toContainText(etcd.dataDir("n2"));
  await expect(still.getByRole("button", { name: /^Copy/ })).toHaveCount(0);
});

test("OpenBao accepts writes again after two of three voters are deleted", FULL, async ({ openbao: bao, baoMachines, ownConsole, signedIn, browserErrors }) => {
  const served = await ownConsole(bao.table("bao", [...bao.nodes.values()]) + baoMachines.table(bao.dataDir("{name}")));
  const policy = (node: string, method: string, name: string, body?: unknown) =>
    until(`${method} of the policy ${name}`, () => bao.call(node, method, `sys/policies/acl/${name}`, body, 5_000, bao.rootToken));
  const rules = { policy: 'path "journey" { capabilities = ["read"] }' };
  await policy((await until("a leader", () => bao.leader()))!, "PUT", "before", rules);
  const page = await signedIn(served);
  const cluster = await new ClusterPage(page).open(served.address, "bao");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  for (const id of ["n2", "n1"]) {
    await bao.run("stop", id);
    rmSync(bao.dataDir(id), { recursive: true });
  }

  await recoverFromBanner(page);
  await expect(page.getByRole("listitem").filter({ hasText: "Chosen" })).toContainText("n3");
  await page.getByLabel(/^Reason/).fill("Journey: two machines are gone");
  await test.step("another name starts nothing, and the reason stays", async () => {
    browserErrors.expect(/400.*\/recovery\)/);
    await start(page, "other");
    await expect(page.getByRole("alert")).toContainText("not the name of this cluster", LONG);
    await checkAccessibility(page, "recovery-start");
  });
  await start(page, "bao");
  const plan = await PlanPage.opened(page);
  await expect(plan.command).toBeVisible(LONG);
  await checkAccessibility(page, "recovery-plan");
  await plan.followCommands(async (command) => {
    // As its step says, there is nothing to run on a machine that is gone.
    const isGone = ["n1", "n2"].some((id) => command.includes(bao.dataDir(id)));
    if (!isGone) await baoMachines.paste(command, bao.unsealKey);
  });

  expect((await policy("n3", "GET", "before")).data.policy).toBe(rules.policy);
  await policy("n3", "PUT", "after", rules);
  await page.getByRole("region", { name: "What to do" }).getByRole("button", { name: "Resize" }).click();
  await expect(cluster.dialog.getByLabel("Number of voters")).toHaveValue("3");
  // The lost machines are silent, so Quorate does not propose them.
  const newMembers = cluster.dialog.getByLabel(/^New members/);
  await expect(newMembers).toHaveValue("");
  await newMembers.fill(["n1", "n2"].map((name) => bao.nodes.get(name)!.api).join(", "));
  await newMembers.blur();
  await expect(cluster.dialog.getByRole("list", { name: "Steps" })).toBeVisible(LONG);
  await checkAccessibility(page, "resize-dialog");
});

test("etcd comes back from a snapshot after all machines are lost", FULL, async ({ etcd, etcdMachines, ownConsole, signedIn }) => {
  const served = await ownConsole(etcd.table("keys") + etcdMachines.table(etcd.dataDir("{name}")));
  const page = await signedIn(served);
  const cluster = await new ClusterPage(page).open(served.address, "keys");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
  expect(await etcd.put("before", "kept")).toBe(true);
  await cluster.change("Take snapshot");
  for (const name of etcd.addresses.keys()) {
    await etcd.kill(name);
    rmSync(etcd.dataDir(name), { recursive: true });
  }

  await recoverFromBanner(page);
  await page.getByRole("link", { name: /^Snapshot of/ }).click();
  await page.waitForURL(/from_snapshot=/);
  await expect(page.getByLabel(/^Addresses of new machines/)).toBeVisible();
  await page.getByLabel(/^Reason/).fill("Journey: the site is gone");
  await start(page, "keys");
  const plan = await PlanPage.opened(page);
  etcdMachines.environment = Rest.withRole(served.address, "admin", ["--config", served.config]).environment;
  await plan.followCommands((command) => etcdMachines.paste(command));

  expect(await etcd.get("before")).toBe("kept");
  expect(await etcd.put("after", "written")).toBe(true);
  expect((await etcd.members()).map(({ name }) => name).sort()).toEqual(["n1", "n2", "n3"]);
  await cluster.open(served.address, "keys");
  await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
});
