// A schedule that stores encrypted snapshots: an operator runs, pauses and resumes it, on real clusters, and
// without scripts. The stored snapshot is decrypted and verified.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { Etcd } from "../clusters/etcd.ts";
import { ObjectStorage } from "../clusters/object_storage.ts";
import { tool } from "../clusters/tools.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import { Rest, run } from "../console/quorate.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

/** The example keys in the specification of age. */
const PUBLIC_KEY = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
const SECRET_KEY = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";

/** The next planned time. The schedule runs once a year, so all snapshots are from the journey. */
const NEXT = `${new Date().getUTCFullYear() + 1}-01-01 00:00:00`;

const inFolder = (folder: string) => `[[storage]]\nname = "backups"\nurl = "file://${folder}"`;

/** @param storage the table of the storage `backups` */
const schedule = (storage: string) => `
${storage}

[[snapshots.schedules]]
name = "yearly"
clusters = ["*"]
cron = "0 0 1 1 *"
storage = ["backups"]
encrypt_to = ["${PUBLIC_KEY}"]
`;

/** Decrypts and verifies a stored snapshot. Returns the output of the command. */
function fetchSnapshot(id: string, config: string, file: string): string {
  writeFileSync(`${file}.key`, `${SECRET_KEY}\n`);
  const lines = run("snapshot", "fetch", id, "--config", config, "--identity", `${file}.key`, "--out", file);
  expect(lines).toContain(`ok: ${file}`);
  return lines.join("\n");
}

class SnapshotsPage {
  constructor(readonly page: Page) {}

  /** The panel of the schedule. */
  get schedule() {
    return this.page.getByRole("region", { name: "yearly" });
  }

  /** The newest snapshot of a cluster. */
  row(cluster: string) {
    const table = this.page.getByRole("table", { name: "Newest snapshots" });
    return table.getByRole("row").filter({ has: this.page.getByRole("rowheader", { name: cluster }) });
  }

  async press(name: "Run now" | "Pause" | "Resume") {
    await this.schedule.getByRole("button", { name }).click();
  }

  async pauseAndResume(cluster: string) {
    await this.press("Pause");
    await expect(this.schedule.getByText("Paused", { exact: true })).toBeVisible();
    await expect(this.row(cluster)).not.toContainText(NEXT);
    await this.press("Resume");
    await expect(this.schedule.getByText("Active", { exact: true })).toBeVisible();
    await expect(this.row(cluster)).toContainText(NEXT);
  }
}

test("runs a snapshot schedule on OpenBao", { tag: "@full" }, async ({ openbao, ownConsole, signedIn }, info) => {
  const folder = folderOf(info.outputPath(), "backups");
  const console = await ownConsole(openbao.table("bao") + schedule(inFolder(folder)));
  const operator = await signedIn({ address: console.address, link: console.newLink("olga", "operator") });
  const snapshots = new SnapshotsPage(operator);
  await operator.goto(`${console.address}/snapshots`);
  await expect(liveStatus(operator)).toBeVisible();
  await expect(snapshots.schedule).toContainText("backups, encrypted");
  await expect(snapshots.row("bao")).toContainText("Never");
  await expect(snapshots.row("bao")).toContainText(NEXT);

  await test.step("the snapshot appears without a reload", async () => {
    await snapshots.press("Run now");
    const row = snapshots.row("bao");
    await expect(row.getByText("Verified", { exact: true })).toBeVisible({ timeout: 60_000 });
    await expect(row.getByRole("cell", { name: "backups", exact: true })).toBeVisible();
    await checkAccessibility(operator, "snapshot-schedule");
  });
  await snapshots.pauseAndResume("bao");

  await test.step("the cluster's page shows the snapshot", async () => {
    const cluster = await new ClusterPage(operator).open(console.address, "bao");
    const section = cluster.page.getByRole("region", { name: "Snapshots" });
    await expect(section).toContainText("backups");
    await expect(section).toContainText(NEXT);
  });

  await test.step("a viewer sees the schedule without buttons", async () => {
    const viewer = await signedIn({ address: console.address, link: console.newLink("vera", "viewer") });
    await viewer.goto(`${console.address}/snapshots`);
    const { schedule } = new SnapshotsPage(viewer);
    await expect(schedule.getByText("Active", { exact: true })).toBeVisible();
    await expect(schedule.getByRole("button")).toHaveCount(0);
  });

  await test.step("the stored snapshot is encrypted and can be restored", async () => {
    const { items } = await Rest.withRole(console.address, "viewer", ["--config", console.config]).get("/snapshots");
    const stored = readFileSync(join(folder, "snapshots", "bao", `${items[0].id}.snap.age`));
    expect(stored.subarray(0, 21).toString()).toBe("age-encryption.org/v1");
    expect(fetchSnapshot(items[0].id, console.config, info.outputPath("bao.snap"))).toMatch(/n1 +voter/);
  });
});

test("restores etcd from a snapshot in object storage", { tag: "@full" }, async ({ ownConsole, signedIn }, info) => {
  const etcd = await Etcd.start(info.outputPath("etcd"));
  const storage = await ObjectStorage.start(folderOf(info.outputPath(), "storage"));
  try {
    expect(await etcd.put("city", "Utrecht")).toBe(true);
    const cluster = `[[clusters]]\nname = "keys"\nkind = "etcd"\nseeds = ["${etcd.seed}"]\n`;
    const console = await ownConsole(cluster + schedule(storage.table("backups")));
    const snapshots = new SnapshotsPage(await signedIn(console));
    await snapshots.page.goto(`${console.address}/snapshots`);
    await snapshots.press("Run now");
    await expect(snapshots.row("keys").getByRole("cell", { name: "backups", exact: true })).toBeVisible({ timeout: 60_000 });

    const id = run("snapshot", "list", "--config", console.config)[1]!.split(/ +/).at(-1)!;
    const [file, restored] = [info.outputPath("keys.snap"), info.outputPath("restored")];
    fetchSnapshot(id, console.config, file);
    execFileSync(tool("etcdutl"), ["snapshot", "restore", file, "--data-dir", restored], { stdio: "pipe" });
    expect(readFileSync(join(restored, "member/snap/db")).includes("Utrecht")).toBe(true);
  } finally {
    await Promise.all([etcd.stop(), storage.stop()]);
  }
});

test("runs a snapshot schedule with scripts off", async ({ ownConsole, signedIn }, info) => {
  const cluster = `[[clusters]]\nname = "sim"\nkind = "simulated"\n`;
  const console = await ownConsole(cluster + schedule(inFolder(folderOf(info.outputPath(), "backups"))));
  const page = await signedIn({ address: console.address, link: console.newLink("olga", "operator") }, { javaScriptEnabled: false });
  const snapshots = new SnapshotsPage(page);
  await page.goto(`${console.address}/snapshots`);
  await snapshots.press("Run now");
  await expect(async () => {
    await page.getByRole("link", { name: "Reload" }).click();
    await expect(snapshots.row("sim").getByText("Verified", { exact: true })).toBeVisible({ timeout: 1_000 });
  }).toPass();
  await expect(snapshots.row("sim")).toContainText("backups");
  await snapshots.pauseAndResume("sim");

  const admin = await signedIn(console, { javaScriptEnabled: false });
  await admin.goto(`${console.address}/snapshots`);
  const download = admin.waitForEvent("download");
  const row = new SnapshotsPage(admin).row("sim");
  await row.getByLabel("More actions for sim").click();
  await row.getByRole("link", { name: "Download" }).click();
  expect((await download).suggestedFilename()).toMatch(/\.snap\.age$/);

  await test.step("a restore test shows what it has proved", async () => {
    await expect(row).toContainText("Never tested");
    const timer = Rest.withRole(console.address, "maintainer", ["--config", console.config]);
    const snapshot = (await timer.get("/snapshots")).items[0].id;
    await timer.post("/clusters/sim/restore-tests", { snapshot, passed: true, level: "loads", text: "It loads." });
    await admin.reload();
    await expect(row).toContainText("Passed without keys");
    await expect(admin.getByRole("region", { name: "Latest restore test" })).toContainText(/Decrypts\s*not proved/);
    await row.getByRole("link", { name: "Restore this snapshot" }).click();
    await expect(admin).toHaveURL(`${console.address}/clusters/sim/recovery?from_snapshot=${snapshot}`);
  });
});
