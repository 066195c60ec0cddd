import type { Page } from "@playwright/test";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PAGES } from "../pages/all.ts";
import { liveStatus, openUserMenu, signOut, withoutSharedWorker } from "../pages/frame.ts";

test.describe("reading", () => {
  test("opens a cluster from the fleet", async ({ demo, signedIn }) => {
    const page = await signedIn(demo);
    await page.getByRole("main").locator('a[href$="/clusters/demo"]').first().click();
    await expect(page).toHaveURL(/\/clusters\/demo$/);
    const cluster = new ClusterPage(page);
    await cluster.waitUntilLive();
    await expect(cluster.row("node-1")).toBeVisible();
    await expect(cluster.leaderRow).toHaveCount(1);
  });

  test("pages work with scripts off", async ({ demo, signedIn }) => {
    const page = await signedIn(demo, { javaScriptEnabled: false });
    for (const [path, heading] of PAGES) {
      const response = await page.goto(`${demo.address}${path}`);
      expect(response?.status(), path).toBe(200);
      await expect(page.getByRole("heading", { level: 1 }), path).toHaveText(heading);
      await expect(page.getByText(/^As of \d\d:\d\d:\d\d UTC/), path).toBeVisible();
      await expect(page.getByRole("link", { name: "Reload" }), path).toBeVisible();
    }
    await page.goto(`${demo.address}/clusters/demo`);
    const members = page.getByRole("main").getByRole("table").getByRole("row");
    for (const name of ["node-1", "node-2", "node-3", "node-4"]) {
      await expect(members.filter({ hasText: name })).toHaveCount(1);
    }
  });

  test("an unknown cluster returns 404", { tag: "@full" }, async ({ demo, signedIn, browserErrors }) => {
    browserErrors.expect(/404/);
    const page = await signedIn(demo);
    const response = await page.goto(`${demo.address}/clusters/no-such-cluster`);
    expect(response?.status()).toBe(404);
    expect(await response!.text()).toContain("No cluster named no-such-cluster");
    await expect(page.getByRole("main")).toContainText("No cluster named no-such-cluster");
  });

  test("navigation keeps the page live", async ({ demo, signedIn }) => {
    const page = await signedIn(demo);
    const rail = page.getByRole("navigation", { name: "Main" });
    for (const name of ["Issues", "Changes", "Snapshots", "Activity", "Audit", "Access", "Fleet"]) {
      await rail.getByRole("link", { name }).click();
      await expect(page.getByRole("heading", { level: 1 })).toHaveText(new RegExp(name));
    }
    await page.goBack();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText(/Access/);
    await expect(liveStatus(page)).toBeVisible();
  });

  test("twelve tabs follow a change over six connections", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
    const demo = await ownDemo();
    const context = (await signedIn(demo)).context();
    const tabs: ClusterPage[] = [];
    for (let tab = 1; tab <= 12; tab++) {
      tabs.push(await new ClusterPage(await context.newPage()).open(demo.address, "demo"));
    }
    // The dialog needs a connection of its own.
    await tabs[0]!.change("Promote", "node-4");
    for (const { page } of tabs) {
      await expect(page.getByRole("region", { name: "Activity" })).toContainText(/promot/i);
    }
    await signOut(tabs[0]!.page);
    for (const { page } of tabs.slice(1)) {
      await expect(page.getByRole("link", { name: "Sign in again" })).toBeVisible();
    }
  });

  test("hidden tabs free their connection without a shared worker", { tag: "@full" }, async ({ demo, signedIn }) => {
    const context = (await signedIn(demo)).context();
    await withoutSharedWorker(context);
    // Playwright reports every page as visible; this makes only the selected one visible.
    await context.addInitScript(() => {
      const isHidden = () => localStorage.getItem("visible") !== location.hash;
      Object.defineProperty(Document.prototype, "hidden", { get: isHidden });
    });
    const show = async (page: Page, hash: string) => {
      await context.pages()[0]!.evaluate((hash) => localStorage.setItem("visible", hash), hash);
      await expect(liveStatus(page)).toBeVisible();
    };
    const tabs: Page[] = [];
    for (let tab = 1; tab <= 8; tab++) {
      const page = await context.newPage();
      await page.goto(`${demo.address}/clusters/demo#${tab}`);
      await show(page, `#${tab}`);
      tabs.push(page);
    }
    await show(tabs[0]!, "#1");
  });

  test("remembers the selected theme", { tag: "@full" }, async ({ demo, signedIn }) => {
    const page = await signedIn(demo);
    await expect(liveStatus(page)).toBeVisible();
    await openUserMenu(page);
    await page.getByRole("button", { name: "Dark" }).click();
    await expect(page.locator("html")).toHaveAttribute("data-theme", "dark");
    await page.goto(`${demo.address}/audit`);
    await expect(page.locator("html")).toHaveAttribute("data-theme", "dark");
    await openUserMenu(page);
    await expect(page.getByRole("button", { name: "Dark" })).toHaveAttribute("aria-pressed", "true");
  });
});
