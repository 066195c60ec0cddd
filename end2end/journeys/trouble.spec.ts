// The cluster and fleet pages on a bad day: four real etcd clusters, each in another kind of trouble.

import type { Locator } from "@playwright/test";
import { Etcd } from "../clusters/etcd.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test as base } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

const NAMES = ["in-maintenance", "in-plan", "no-quorum", "split"] as const;
type Name = (typeof NAMES)[number];

const test = base.extend<{ clusters: Record<Name, Etcd> }>({
  clusters: [
    async ({}, use, info) => {
      const started = new Map<Name, Etcd>();
      try {
        for (const name of NAMES) started.set(name, await Etcd.start(info.outputPath(name)));
        await use(Object.fromEntries(started) as Record<Name, Etcd>);
      } finally {
        await Promise.all([...started.values()].map((etcd) => etcd.stop()));
      }
    },
    { scope: "test", timeout: 240_000 },
  ],
});

async function expectTone(tone: string, ...parts: Locator[]) {
  for (const part of parts) await expect(part).toHaveClass(new RegExp(`\\b${tone}\\b`), LONG);
}

test("pages in trouble have one banner and one tone", { tag: "@full" }, async ({ clusters, ownConsole, signedIn }) => {
  test.setTimeout(600_000);
  await clusters["in-maintenance"].addLearner();
  const served = await ownConsole(NAMES.map((name) => clusters[name].table(name)).join("\n\n"));
  const page = await signedIn(served, { viewport: { width: 1440, height: 900 } });
  const cluster = new ClusterPage(page);
  const banner = page.locator(".banner:not(dialog *)");

  const openHealthy = async (name: Name) => {
    await cluster.open(served.address, name);
    await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    await expectTone("tone-ok", page.locator("header .ring"));
  };

  /** Starts on the cluster's page, and ends on the fleet's. */
  const checkPages = async (name: Name, tone: string, tag: RegExp, issue: string) => {
    await expectTone(tone, page.locator("header .ring"), cluster.summary.locator("strong"));
    await expect(banner).toHaveCount(1);
    const tops = await page.locator("header .head-actions .act > .button").evaluateAll((all) => all.map((it) => it.getBoundingClientRect().top));
    expect(new Set(tops).size, "the buttons are in one line").toBe(1);
    await checkAccessibility(page, `trouble-${name}`);

    await page.goto(`${served.address}/`);
    await expect(liveStatus(page)).toBeVisible();
    const row = page.locator(`tr[data-cluster="${name}"]`);
    await expect(row.locator(".tag")).toHaveText(tag, LONG);
    await expect(row.locator(".fleet-issue")).toContainText(issue, LONG);
    await expectTone(tone, row.locator(".ring"), row.locator(".tag"));
  };

  const expectTableOnFirstScreen = async () => {
    await page.evaluate(() => scrollTo(0, 0));
    await expect(cluster.table).toBeInViewport({ ratio: 1 });
  };

  await test.step("in maintenance", async () => {
    await openHealthy("in-maintenance");
    await expect(cluster.row("n4")).toContainText(/in sync/i, LONG);
    const dialog = await cluster.openDialog("Maintenance", "n2");
    await expect(dialog.getByText("Ready", { exact: true })).toBeVisible(LONG);
    await dialog.getByLabel(/^Reason/).fill("Kernel update");
    await dialog.getByRole("button", { name: "Start", exact: true }).click();
    await expect(banner).toContainText("In maintenance: n2.", LONG);
    await clusters["in-maintenance"].kill("n2");
    await expect(cluster.row("n2")).toContainText("Unreachable", LONG);
    await expect(cluster.summary).not.toContainText("maintenance");
    await expectTone("tone-plain", banner);
    await expect(page.locator(":is(.issues, .cluster-main) .tone-bad")).toHaveCount(0);
    await expectTableOnFirstScreen();
    await checkPages("in-maintenance", "tone-warn", /0 failures/, "In maintenance: n2.");
  });

  await test.step("during a plan", async () => {
    const etcd = clusters["in-plan"];
    await openHealthy("in-plan");
    await etcd.kill("n2");
    await banner.getByRole("button", { name: "Replace member" }).click(LONG);
    const plan = await PlanPage.start(page, "Its disk is broken", etcd.spare.peer);
    await expect(plan.command).toBeVisible(LONG);
    await cluster.open(served.address, "in-plan");
    await expect(banner).toContainText("Replace n2");
    await expect(page.getByRole("region", { name: "Issues" })).not.toContainText("Add a member");
    await expect(cluster.button("Add learner")).toHaveAccessibleDescription(/is running/);
    await expect(page.locator(".head-why")).toContainText("is running");
    await expect(page.locator("main .button-primary")).toHaveText("Open plan");
    await expect(cluster.row(new URL(etcd.spare.peer).host)).toContainText("Not started", LONG);
    await expectTableOnFirstScreen();
    await checkPages("in-plan", "tone-warn", /0 failures/, "Replace n2");
  });

  await test.step("without a quorum", async () => {
    await openHealthy("no-quorum");
    for (const name of ["n2", "n3"]) await clusters["no-quorum"].kill(name);
    await expect(cluster.summary).toContainText("No quorum", LONG);
    await expectTone("tone-bad", banner);
    await expect(page.locator("main .button-primary")).toHaveText("How to start the members", LONG);
    await expect(banner.getByRole("link", { name: "Recover…" })).toBeHidden();
    const missing = page.locator(".issue-title", { hasText: "is unreachable" });
    await expect(missing).toHaveCount(2, LONG);
    await expect(missing.first()).toBeHidden();
    await cluster.openDetails();
    await expect(missing.first()).toBeVisible();
    await expect(banner.getByText("Start n2 or n3.")).toBeVisible();
    await expect(banner.getByRole("link", { name: "Recover…" })).toBeVisible();
    // The survivor does not look like the dead members.
    await expect(cluster.row("n1")).toContainText("Running, no leader", LONG);
    await expect(cluster.row("n1").locator(".tone-bad")).toHaveCount(0);
    await expect(page.locator("header .ring .arc-silent")).toHaveCount(2);
    await checkPages("no-quorum", "tone-bad", /No quorum/, "n2 and n3 do not respond");
  });

  await test.step("split", async () => {
    await openHealthy("split");
    await clusters.split.restoreEachAlone();
    await expect(banner).toContainText("3 separate clusters take writes", LONG);
    await expect(cluster.summary).toContainText("The cluster has split");
    await expect(page.getByText("Each side may have its own leader.")).toBeVisible(LONG);
    await expectTone("tone-bad", banner);
    await checkPages("split", "tone-bad", /Split/, "The cluster has split");
  });
});
