// The pages of a new installation offer the likely job, and fit their charts to the little that is known.

import { execFileSync } from "node:child_process";
import { delimiter, dirname } from "node:path";
import { expect, test } from "../console/fixtures.ts";
import { Rest, quorate } from "../console/quorate.ts";
import { checkScreens } from "../console/screens.ts";

test("from the empty Snapshots page to the preview of a restore", { tag: "@full" }, async ({ etcd, ownConsole, signedIn }) => {
  const served = await ownConsole(etcd.table("keys"));
  const page = await signedIn(served);
  const open = (name: string) => page.getByRole("navigation", { name: "Main" }).getByRole("link", { name }).click();
  await open("Snapshots");
  const advice = page.getByRole("region", { name: "Add a schedule for keys" });
  const command = (await advice.locator(".command code").textContent())!;
  await checkScreens(page, "snapshots-empty");

  const { environment } = Rest.withRole(served.address, "admin", ["--config", served.config]);
  const PATH = [dirname(quorate()), process.env.PATH].join(delimiter);
  execFileSync("sh", ["-c", command], { env: { ...process.env, ...environment, PATH }, timeout: 60_000 });
  await page.reload();
  await expect(page.getByRole("region", { name: "keys-every-6h" })).toContainText("Active");
  await expect(advice).toBeHidden();
  await checkScreens(page, "snapshots-first");

  await page.getByRole("link", { name: "Recover a cluster" }).click();
  const chosen = page.getByRole("listitem").filter({ hasText: "Chosen" });
  await expect(page.getByRole("region", { name: "Choose a source" })).toBeVisible();
  await expect(chosen).toHaveCount(0);
  await checkScreens(page, "recovery-healthy");

  await open("Snapshots");
  await page.getByRole("link", { name: "Restore this snapshot" }).first().click();
  await expect(chosen).toContainText("Snapshot of");

  await open("Activity");
  await expect(page.locator(".lane")).toHaveCount(1);
  await expect(page.getByRole("link", { name: /^Not watched for / })).toHaveCount(0);
  await checkScreens(page, "activity-first-day");
});
