// Two real etcd clusters on the same three hosts: the list, a maintenance, an outage, and the replacement.

import { execSync } from "node:child_process";
import { Etcd } from "../clusters/etcd.ts";
import { expect, test } from "../console/fixtures.ts";
import { quorate, Rest } from "../console/quorate.ts";
import { checkScreens } from "../console/screens.ts";
import { ClusterPage } from "../pages/cluster.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

const started: Etcd[] = [];
test.afterEach(() => Promise.all(started.splice(0).map((etcd) => etcd.stop())));

test("a shared host is maintained, fails as one issue, and gets a plan in each cluster", { tag: "@full" }, async ({ ownConsole, signedIn }) => {
  test.setTimeout(300_000);
  const address = (at: number) => `127.0.9.${at}`;
  const tables = [1, 2, 3].map((at) => `[[hosts]]\nname = "db-${at}"\naliases = ["${address(at)}"]`);
  for (const name of ["keys", "locks"]) {
    const etcd = await Etcd.start(test.info().outputPath(name), [], "n", address);
    started.push(etcd);
    tables.push(etcd.table(name).replace(/^join_allowed.*$/m, ""), `join_allowed = ["http://127.0.9.0/24:*"]`, `zones = { n1 = "eu-1", n2 = "eu-2", n3 = "eu-3" }`);
  }
  const served = await ownConsole(tables.join("\n"));
  const page = await signedIn(served);
  page.setDefaultTimeout(30_000);
  const frame = new ClusterPage(page);
  const rows = page.locator("main tbody tr");
  const sentence = page.locator(".head-sentence");
  const banner = page.locator("main .banner");
  const command = page.getByRole("group", { name: "Command", exact: true });

  await test.step("the list opens by keyboard, and has its filter in the URL", async () => {
    await page.goto(served.address);
    await frame.waitUntilLive();
    await page.keyboard.type("gh");
    await expect(sentence).toHaveText("All 3 hosts are up. Any one of 3 may stop now.", LONG);
    await page.getByRole("searchbox", { name: /^Filter by/ }).pressSequentially("locks eu-2");
    await expect(rows).toHaveText([/db-2/]);
    await page.reload();
    await frame.waitUntilLive();
    await expect(rows).toHaveText([/db-2/]);
    await rows.getByRole("link", { name: "Reboot, db-2" }).click();
    await page.getByLabel(/^Reason/).fill("Kernel update");
    await expect(command).toHaveText("quorate ctl reboot db-2 --reason 'Kernel update'");
    await expect(page.getByText("Ready", { exact: true })).toHaveCount(2);
    await checkScreens(page, "reboot");
  });

  await test.step("a maintenance starts in the list, and ends without scripts", async () => {
    await page.getByRole("link", { name: "Hosts" }).first().click();
    await page.locator("#more-db-2").click();
    await page.getByRole("button", { name: "Maintenance, db-2" }).click();
    await expect(frame.dialog.getByText("Ready", { exact: true })).toHaveCount(2, LONG);
    await frame.dialog.getByLabel(/^Reason/).fill("New cable");
    await frame.dialog.getByRole("button", { name: "Start", exact: true }).click();
    await expect(rows).toHaveText([/Not now keys and locks need it/, /In maintenance New cable/, /Reboot when safe/], LONG);
    const still = await signedIn(served, { javaScriptEnabled: false });
    await still.goto(`${served.address}/hosts/${address(2)}`);
    await still.getByRole("button", { name: "End maintenance" }).click();
    await expect(still).toHaveURL(/\/hosts\/db-2$/);
    await expect(sentence).toContainText("Any one of 3", LONG);
  });

  await test.step("the outage is one issue", async () => {
    await Promise.all(started.map((etcd) => etcd.kill("n2")));
    await expect(banner).toContainText("No member on db-2 responds. keys and locks tolerate no more failures.", LONG);
    await expect(rows).toHaveText([/db-1/, /db-2/, /db-3/]);
    await checkScreens(page, "outage");
    await page.getByRole("link", { name: /^Fleet/ }).click();
    await expect(page.locator("main section[data-cluster]")).toHaveCount(2);
    await expect(banner).toContainText("No member on db-2 responds.");
    await expect(page.locator("main .button-primary")).toHaveText("Replace host");
    await expect(page.locator("main section[data-cluster] .notice")).toHaveCount(0);
    await checkScreens(page, "fleet");
    await page.getByRole("link", { name: /^Issues/ }).click();
    const issues = page.locator(".issue-row");
    await expect(issues.filter({ hasText: /is unreachable|No member on/ })).toHaveText([/db-2/]);
    await expect(page.getByRole("link", { name: /^Issues/ })).toHaveText(`Issues${await issues.count()}`);
    await checkScreens(page, "issues");
  });

  await test.step("the printed command starts the previewed plans", async () => {
    await page.getByRole("link", { name: "Replace host" }).click();
    await page.getByLabel("New host").fill(address(4));
    await page.getByLabel(/^Reason/).fill("Broken board");
    await page.keyboard.press("Enter");
    await expect(page.locator(".host-plan")).toHaveText([/Replace n2 in keys/, /Replace n2 in locks/], LONG);
    await checkScreens(page, "replace");
    await page.getByRole("button", { name: "Review plan, locks" }).click();
    await expect(frame.dialog.locator("#dialog-with")).toHaveValue(address(4));
    await page.keyboard.press("Escape");
    // Nobody starts the new members here, so it must not wait for them.
    const line = (await command.innerText()).replace(/^quorate/, quorate()).replace("--wait", "--yes");
    execSync(line, { env: Rest.withRole(served.address, "admin", ["--config", served.config]).environment, timeout: LONG.timeout });
    await page.getByRole("link", { name: /^Changes/ }).click();
    await expect(page.getByRole("link", { name: /^Replace n2 in (keys|locks)$/ })).toHaveCount(2, LONG);
  });
});
