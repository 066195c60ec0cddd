// Takes the pictures in docs/pictures and lists them there: each page in both themes, wide and as on a phone,
// and pages of the PDF report.

import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Page } from "@playwright/test";
import { expect, test as base, type SignIn } from "../console/fixtures.ts";
import { run } from "../console/quorate.ts";
import { showWholePage } from "../console/screens.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";
import { startFleet } from "./fleet.ts";

const FOLDER = fileURLToPath(new URL("../../docs/pictures/", import.meta.url));

const PICTURES: { name: string; title: string; path: string; prepare?: (page: Page) => Promise<void> }[] = [
  { name: "fleet", title: "All clusters, the most at risk first", path: "/" },
  { name: "cluster", title: "A cluster that has lost a voter", path: "/clusters/k8s-prod", prepare: waitForProposal },
  { name: "readiness", title: "What would work in an emergency", path: "/clusters/vault-eu/readiness" },
  { name: "hosts", title: "Which host may stop now", path: "/hosts" },
  { name: "member", title: "A member with its charts", path: "/clusters/k8s-prod", prepare: openMember },
  { name: "dialog", title: "A change before it is made", path: "/clusters/vault-eu", prepare: openDialog },
  { name: "maintenance", title: "May this member stop now?", path: "/clusters/k8s-prod", prepare: openMaintenance },
  { name: "plan", title: "A plan that waits for a person", path: "/clusters/k8s-stage", prepare: startRestart },
  { name: "changes", title: "Changes", path: "/changes" },
  { name: "snapshots", title: "Snapshots", path: "/snapshots" },
  { name: "activity", title: "What happened, and when", path: "/activity", prepare: zoomToEvents },
  { name: "audit", title: "The audit log", path: "/audit" },
  { name: "access", title: "People, tokens and sessions", path: "/access" },
];

const SIZES = [
  { suffix: "", viewport: { width: 1440, height: 900 } },
  { suffix: "-390", viewport: { width: 390, height: 844 } },
];

/** Pages of the PDF report: their pictures, titles and positions. */
const REPORT_PAGES: [name: string, title: string, position: number][] = [
  ["report-cover", "The first page: what the report covers, and whether it is complete", 0],
  ["report-changes", "All changes, with who requested and approved them", 1],
  ["report-check", "The last page: how to check the report", -1],
];

const test = base.extend<{}, { fleet: SignIn & { config: string } }>({
  fleet: [
    async ({}, use, info) => {
      const folder = join(info.project.outputDir, `fleet-${info.workerIndex}`);
      mkdirSync(folder, { recursive: true });
      const { server, stop } = await startFleet(folder);
      await use({ address: server.outside, link: server.newLink("admin-1", "admin"), config: server.config });
      await stop();
    },
    { scope: "worker", timeout: 300_000 },
  ],
});

/** The picture of the README. */
async function waitForProposal(page: Page) {
  await expect(page.getByRole("link", { name: "Review plan" })).toBeVisible();
  await expect(page.getByTitle("Readiness of k8s-prod")).toHaveText(/\d of \d/, { timeout: 30_000 });
}

async function openMember(page: Page) {
  await new ClusterPage(page).row("etcd-2").getByRole("link", { name: "etcd-2", exact: true }).click();
  await expect(page.getByRole("dialog", { name: "etcd-2" }).getByRole("img").first()).toBeVisible();
}

/** The fleet has run only for a minute or so. The rest of the day would be "Not watched". */
async function zoomToEvents(page: Page) {
  const from = await page.locator(".activity-rows > li > time").last().getAttribute("datetime");
  await page.goto(`${page.url()}?${new URLSearchParams({ range: "selection", from: from! })}`);
  await new ClusterPage(page).waitUntilLive();
  await expect(page.getByRole("link", { name: "Selection", exact: true })).toHaveAttribute("aria-current", "true");
}

async function openDialog(page: Page) {
  const dialog = await new ClusterPage(page).openDialog("Promote", "n4");
  await dialog.getByLabel(/^Reason/).fill("Another voter before the move");
  await expect(dialog.getByRole("button", { name: "Promote", exact: true })).toBeEnabled();
}

async function openMaintenance(page: Page) {
  const dialog = await new ClusterPage(page).openDialog("Maintenance", "etcd-2");
  await dialog.getByLabel(/^Reason/).fill("Kernel update");
  await expect(dialog.getByRole("button", { name: "Start when safe" })).toBeEnabled();
}

async function startRestart(page: Page) {
  await new ClusterPage(page).openDialog("Rolling restart");
  const plan = await PlanPage.start(page, "Kernel update");
  await expect(plan.sentence).toContainText("Waiting for you:", { timeout: 60_000 });
}

for (const { name, path, prepare } of PICTURES) {
  test(name, async ({ fleet, signedIn }) => {
    const page = await signedIn(fleet, { reducedMotion: "reduce", viewport: SIZES[0]!.viewport });
    const response = await page.goto(`${fleet.address}${path}`);
    expect(response?.status(), path).toBe(200);
    await new ClusterPage(page).waitUntilLive();
    await prepare?.(page);
    await expect(page.locator("body"), "no picture shows a path of this machine").not.toContainText(fleet.config, { useInnerText: true });
    for (const { suffix, viewport } of SIZES) {
      await page.setViewportSize(viewport);
      // The list of events is several screens long.
      if (suffix === "" && name !== "activity") await showWholePage(page, viewport);
      for (const colorScheme of ["light", "dark"] as const) {
        await page.emulateMedia({ colorScheme });
        const file = `${name}${suffix}${colorScheme === "dark" ? "-dark" : ""}.png`;
        await page.screenshot({ path: join(FOLDER, file), animations: "disabled" });
      }
    }
  });
}

test("report", async ({ fleet }, info) => {
  const token = run("token", "create", "auditor-1", "--role", "auditor", "--config", fleet.config).at(-1)!;
  const response = await fetch(`${fleet.address}/api/v1/audit/exports`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ format: "pdf" }),
  });
  expect(response.status).toBe(200);
  const pdf = info.outputPath("report.pdf");
  writeFileSync(pdf, Buffer.from(await response.arrayBuffer()));
  const folder = info.outputPath("pages");
  mkdirSync(folder);
  execFileSync("pdftoppm", ["-png", "-r", "75", pdf, join(folder, "page")]);
  const pages = readdirSync(folder).sort();
  for (const [name, , position] of REPORT_PAGES) {
    copyFileSync(join(folder, pages.at(position)!), join(FOLDER, `${name}.png`));
  }
});

test.afterAll(() => {
  const sections = PICTURES.map(
    ({ name, title }) => `## ${title}

![${title}](${name}.png)

[dark](${name}-dark.png) · [390 px wide](${name}-390.png) · [390 px wide, dark](${name}-390-dark.png)
`,
  );
  const pages = REPORT_PAGES.map(([name, title]) => `![${title}](${name}.png)`);
  sections.push(`## The PDF report for auditors\n\n${pages.join("\n")}\n`);
  const intro = "# Pictures\n\nReal OpenBao and etcd clusters on one machine, with made-up names. `cargo xtask pictures` writes this folder.\n";
  writeFileSync(join(FOLDER, "README.md"), [intro, ...sections].join("\n"));
});
