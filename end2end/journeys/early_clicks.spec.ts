// Clicks before the browser's program has arrived. Nothing in the cluster is changed, so the demo is shared.

import type { Page } from "@playwright/test";
import { simulatedClusters } from "../bench/clusters.ts";
import { expect, test } from "../console/fixtures.ts";
import { Rest } from "../console/quorate.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";
import { holdBack } from "../pages/network.ts";

const PROGRAM = /\/assets\/quorate-\w+\.wasm$/;

/** Opens the page without its program, which arrives when the returned function is called. */
async function openEarly(page: Page, url: string): Promise<() => void> {
  // The previous page has its program by then.
  await expect(liveStatus(page)).toBeVisible();
  const release = await holdBack(page, PROGRAM);
  await page.goto(url, { waitUntil: "domcontentloaded" });
  return release;
}

const status = (page: Page) => page.locator("#start-status");

test("the last early click opens its dialog once", async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const promote = cluster.button("Promote", "node-4");
  // Without the program, a disabled button stays disabled.
  await expect(promote).toBeEnabled();
  const release = await openEarly(page, `${demo.address}/clusters/demo`);
  const previews: string[] = [];
  page.on("request", (request) => request.url().endsWith("/api/ui/preview") && previews.push(request.postData()!));

  // The dialog's part does not wait for the program.
  const part = page.waitForRequest(/\/assets\/split_opened-\w+\.wasm$/);
  await cluster.button("Take snapshot").click();
  await part;
  await expect(cluster.button("Take snapshot")).toHaveAttribute("aria-busy", "true");
  await expect(status(page)).toContainText("still loading");

  await promote.press("Enter");
  await promote.press("Space");
  await expect(page.locator("button[aria-busy]")).toHaveText(/^Promote/);
  await expect(cluster.dialog).toBeHidden();

  release();
  await expect(cluster.dialog.getByRole("heading", { name: /Promote.*node-4/ })).toBeVisible();
  await expect(cluster.dialog.getByRole("list", { name: "Checks" })).toBeVisible();
  await expect(cluster.dialog.getByRole("button", { name: "Cancel" })).toBeFocused();
  await expect(status(page)).toBeEmpty();
  expect(previews).toEqual([expect.stringContaining("promote")]);
  await page.keyboard.press("Escape");
  await expect(promote).toBeFocused();
  await expect(promote).not.toHaveAttribute("aria-busy");
});

test("a phone loads the dialog before the first tap", async ({ demo, signedIn, browser }) => {
  const storageState = await (await signedIn(demo)).context().storageState();
  const page = await browser.newPage({ storageState, hasTouch: true, isMobile: true });
  await Promise.all([page.waitForRequest(/\/assets\/split_opened-\w+\.wasm$/), page.goto(`${demo.address}/clusters/demo`)]);
  await page.close();
});

test("Escape withdraws an early click, and links need no program", { tag: "@full" }, async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  const cluster = new ClusterPage(page);
  await openEarly(page, `${demo.address}/clusters/demo`);
  await cluster.button("Take snapshot").click();
  await expect(page.locator("button[aria-busy]")).toHaveCount(1);
  await page.keyboard.press("Escape");
  await expect(page.locator("button[aria-busy]")).toHaveCount(0);
  await expect(status(page)).toBeEmpty();

  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Audit" }).click();
  await page.getByRole("searchbox").fill("no-such-text");
  await page.getByRole("searchbox").press("Enter");
  await expect(page.getByText("No entry matches these filters.")).toBeVisible();
});

test("an early click changes nothing later", { tag: "@full" }, async ({ ownConsole, signedIn }) => {
  const served = await ownConsole(simulatedClusters(1));
  const rest = Rest.withRole(served.address, "auditor", ["--config", served.config]);
  const page = await signedIn(served);
  const url = `${served.address}/access?section=tokens`;
  const release = await openEarly(page, url);

  await page.getByText("New token", { exact: true }).click();
  await page.getByRole("button", { name: "Create token" }).click();
  await expect(status(page)).toContainText("Press the button again");
  await page.keyboard.press("Escape");
  const revoke = page.getByRole("button", { name: "Revoke journey-auditor" });
  await revoke.click();
  await expect(status(page)).toContainText("Press the button again");

  release();
  await expect(liveStatus(page)).toBeVisible();
  // Long enough to show that nothing is replayed.
  await page.waitForTimeout(1_000);
  await expect(page).toHaveURL(url);
  await rest.get("/audit");
  await revoke.click();
  await expect(page.getByText("The token journey-auditor is revoked.")).toBeVisible();
  await expect(status(page)).toBeEmpty();
});

test("what is entered early is kept", { tag: "@full" }, async ({ ownConsole, signedIn }) => {
  const served = await ownConsole(simulatedClusters(1));
  const page = await signedIn(served);
  const release = await openEarly(page, `${served.address}/access?section=tokens`);
  await page.getByText("New token", { exact: true }).click();
  await page.locator("#new-token-name").fill("typed-early");
  await page.locator("#new-token-auditor").check();
  await page.locator("#new-token-clusters").fill("only-this");

  release();
  await expect(liveStatus(page)).toBeVisible();
  await expect(page.locator("#new-token-name")).toHaveValue("typed-early");
  await page.getByRole("button", { name: "Create token" }).click();
  await expect(page.getByRole("row", { name: /typed-early/ })).toContainText(/auditor.*only-this/i);
});

test("a program that fails to load ends the wait", { tag: "@full" }, async ({ demo, signedIn, browserErrors }) => {
  browserErrors.expect(/ERR_FAILED/);
  const page = await signedIn(demo);
  const cluster = new ClusterPage(page);
  await expect(liveStatus(page)).toBeVisible();
  await page.route(PROGRAM, (route) => route.abort());
  // The later route decides first, and then passes the request on.
  const release = await openEarly(page, `${demo.address}/clusters/demo`);
  await cluster.button("Take snapshot").click();
  await expect(page.locator("button[aria-busy]")).toHaveCount(1);

  release();
  const notice = page.getByRole("alert").filter({ hasText: "could not be loaded completely" });
  await expect(notice).toBeVisible();
  await expect(status(page)).toContainText("Reload the page");
  await expect(page.locator("button[aria-busy]")).toHaveCount(0);

  await page.unrouteAll();
  await notice.getByRole("link", { name: "Reload" }).click();
  await expect(liveStatus(page)).toBeVisible();
});
