// A staged night on a real etcd. Afterwards, the Activity page alone must show what happened, in order.

import type { Locator, Page } from "@playwright/test";
import { checkAccessibility, tabTo } from "../console/accessibility.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import { ConsoleServer } from "../console/server.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };
const LOST_QUORUM = /keys lost its quorum/;
const ROLLING_RESTART = /Plan “Restart all members” of keys finished/;
/** How long Quorate is stopped. */
const GAP_MS = 5_000;

/** The rows with this title, newest first, without the events inside a plan's row. */
function rows(page: Page, title: RegExp = /./): Locator {
  return page.locator(".activity-rows > li").filter({ has: page.locator(":scope > div > .activity-title", { hasText: title }) });
}

async function timeOf(row: Locator): Promise<number> {
  const shown = await row.locator(":scope > time").innerText();
  expect(shown).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
  return Date.parse(`${shown.replace(" ", "T")}Z`);
}

async function timesOf(some: Locator): Promise<number[]> {
  return Promise.all((await some.all()).map(timeOf));
}

test("the page alone shows a night in order", { tag: "@full" }, async ({ etcd, signedIn }, info) => {
  test.setTimeout(480_000);
  const folder = folderOf(info.outputPath(), "console");
  let server = await ConsoleServer.start(folder, etcd.table("keys"));
  /** The title of each event, and when it was staged. */
  const night: { title: RegExp; from: number; to: number }[] = [];
  const stage = async (name: string, act: () => Promise<RegExp>) => {
    const from = Date.now();
    night.push({ title: await test.step(name, act), from, to: Date.now() });
  };
  try {
    const page = await signedIn({ address: server.address, link: server.newLink("ada", "admin") });
    const cluster = await new ClusterPage(page).open(server.address, "keys");
    const isHealthy = () => expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    await isHealthy();
    // It is never reloaded, so it has to follow the events.
    const open = await page.context().newPage();
    await open.goto(`${server.address}/clusters/keys`);
    await expect(liveStatus(open)).toBeVisible();
    await open.getByRole("region", { name: "Activity" }).getByRole("link", { name: "All activity" }).click();
    await expect(open).toHaveURL(/\/activity\?cluster=keys$/);
    await open.mouse.move(0, 0);

    await stage("an election", async () => {
      const old = await etcd.leader();
      await etcd.kill(old);
      const title = new RegExp(`^(?!${old})n\\d became leader of keys`);
      await expect(rows(open, title).first()).toBeVisible(LONG);
      await etcd.service("start", old);
      await isHealthy();
      return title;
    });
    await stage("a lost quorum", async () => {
      const killed = Date.now();
      await Promise.all(["n2", "n3"].map((name) => etcd.kill(name)));
      await expect.poll(async () => Math.max(...(await timesOf(rows(open, LOST_QUORUM)))), LONG).toBeGreaterThan(killed - 1_000);
      for (const name of ["n2", "n3"]) await etcd.service("start", name);
      await isHealthy();
      return LOST_QUORUM;
    });
    await stage("a rolling restart", async () => {
      await cluster.openDialog("Rolling restart");
      const plan = await PlanPage.start(page, "Kernel update");
      await plan.follow((task) => etcd.restart(/^Restart (\S+) on /.exec(task)![1]!));
      return ROLLING_RESTART;
    });
    await page.context().close();
    await stage("a restart of Quorate", async () => {
      await server.stop();
      await new Promise((resolve) => setTimeout(resolve, GAP_MS));
      server = await ConsoleServer.start(folder, etcd.table("keys"));
      return /Quorate started/;
    });

    const colleague = { address: server.address, link: server.newLink("grace", "viewer") };
    const morning = await signedIn(colleague, { timezoneId: "Asia/Kolkata" });
    await morning.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Activity" }).click();
    await morning.getByRole("link", { name: "1 h", exact: true }).click();
    await expect(morning.locator(".head-sentence")).toContainText(/One cluster lost its quorum (in the last \d+ min|in this period)/);

    await test.step("each event has the second at which it happened, and the rows are in order", async () => {
      for (const { title, from, to } of night) {
        const times = await timesOf(rows(morning, title));
        expect(times.filter((time) => time > from - 1_000 && time <= to), `${title} at ${times}`).not.toEqual([]);
      }
      const times = await timesOf(rows(morning));
      expect(times).toEqual([...times].sort((one, other) => other - one));
    });

    await test.step("the lane has a gap while Quorate was stopped", async () => {
      const label = (await morning.getByRole("link", { name: /^Not watched for / }).last().getAttribute("aria-label"))!;
      const [, day, clock] = /, (\S+) (\S+) to /.exec(label)!;
      const stopped = await timeOf(rows(morning, /Quorate stopped/));
      expect(Math.abs(Date.parse(`${day}T${clock}Z`) - stopped), label).toBeLessThanOrEqual(1_000);
      expect(parseFloat(/ for (\S+) s,/.exec(label)![1]!), label).toBeGreaterThanOrEqual(GAP_MS / 1_000);
    });

    await test.step("the plan is one row that opens", async () => {
      const plan = rows(morning, ROLLING_RESTART);
      await expect(plan).toHaveCount(1);
      await plan.locator("summary").click();
      await expect(plan.getByText(/Maintenance of n\d in keys started/).filter({ visible: true })).toHaveCount(3);
      await expect(plan.getByRole("link", { name: "Open plan" })).toHaveAttribute("href", /\/plans\/./);
      await checkAccessibility(morning, "activity");
    });

    await test.step("a span selects its time, and the link shows it in local time without scripts", async () => {
      await tabTo(morning, morning.getByRole("link", { name: /^No quorum for / }).last(), true);
      await morning.keyboard.press("Enter");
      await morning.waitForURL(/from=.*&to=/);
      await expect(liveStatus(morning)).toBeVisible();
      const lost = await timeOf(rows(morning, LOST_QUORUM).first());
      await checkAccessibility(morning, "activity-selected");
      await morning.getByRole("link", { name: /^Local time/ }).click();
      const heading = morning.locator("#events-title");
      await expect(heading).toContainText("UTC+05:30");

      const still = await signedIn(colleague, { javaScriptEnabled: false });
      await still.goto(morning.url());
      await expect(still.locator("#events-title")).toHaveText(await heading.innerText());
      const local = await timeOf(rows(still, LOST_QUORUM).first());
      expect(local - lost).toBe(330 * 60_000);

      const second = new Date(local).toISOString().slice(0, 19).replace(/:00$/, "");
      for (const label of ["From", "To"]) await still.getByLabel(label, { exact: true }).fill(second);
      await still.getByRole("button", { name: "Select time" }).click();
      await expect(rows(still, /Quorate (started|stopped)/)).toHaveCount(0);
      await expect(rows(still, LOST_QUORUM)).toHaveCount(1);
    });
    await morning.context().close();
  } finally {
    await server.stop();
  }
});
