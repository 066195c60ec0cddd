// A page that is open while the console is upgraded: its lazily loaded parts no longer exist, and the page
// shows a message instead of breaking.

import { type Page } from "@playwright/test";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus, withoutSharedWorker } from "../pages/frame.ts";

const PART = /\/assets\/(split|chunk)_[^/]*\.wasm/;
const LOAD_ERROR = "This part of the page could not be loaded";

/** Simulates a console that has only the parts of another version. */
async function blockParts(page: Page) {
  await page.route(PART, (route) => route.fulfill({ status: 404, body: "" }));
}

test("a page with a missing part offers a reload", { tag: "@full" }, async ({ demo, signedIn, browserErrors }) => {
  browserErrors.expect(/404|WebAssembly|wasm|HTTP status/i);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  await blockParts(page);

  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Changes" }).click();
  const message = page.getByRole("alert").filter({ hasText: LOAD_ERROR });
  await expect(message).toBeVisible();
  await expect(message).toContainText("Nothing was lost");
  // The rest of the page still works.
  await expect(liveStatus(page)).toBeVisible();
  await page.goBack();
  await expect(cluster.leaderRow).toHaveCount(1);

  await page.goForward();
  await expect(message).toBeVisible();
  await page.unroute(PART);
  await message.getByRole("link", { name: "Reload" }).click();
  await expect(page).toHaveURL(`${demo.address}/changes`);
  await expect(page.getByRole("heading", { level: 1, name: "Changes" })).toBeVisible();
  await expect(liveStatus(page)).toBeVisible();
});

test("a dialog with a missing part offers a reload", { tag: "@full" }, async ({ demo, signedIn, browserErrors }) => {
  browserErrors.expect(/404|WebAssembly|wasm|HTTP status/i);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  await blockParts(page);

  await cluster.openDialog("Take snapshot");
  await expect(cluster.dialog).toContainText(LOAD_ERROR);
  await expect(cluster.dialog.getByRole("link", { name: "Reload" })).toBeVisible();
  await cluster.dialog.getByRole("button", { name: "Close" }).click();
  await expect(cluster.dialog).toBeHidden();
  await expect(cluster.button("Take snapshot")).toBeFocused();

  await page.unroute(PART);
  await cluster.openDialog("Take snapshot");
  await expect(cluster.dialog.getByLabel(/^Reason/)).toBeVisible();
  await cluster.dialog.getByRole("button", { name: "Cancel" }).click();
});

test("a page that cannot hydrate keeps the server's HTML", { tag: "@full" }, async ({ demo, signedIn, browserErrors }) => {
  browserErrors.expect(/404|WebAssembly|wasm|HTTP status/i);
  const page = await signedIn(demo);
  await blockParts(page);
  await page.goto(`${demo.address}/`);
  await expect(page.getByRole("alert").filter({ hasText: "This page could not be loaded completely" })).toBeVisible();
  await expect(page.getByRole("main").locator('a[href$="/clusters/demo"]').first()).toBeVisible();

  await page.unroute(PART);
  await page.getByRole("alert").getByRole("link", { name: "Reload" }).click();
  await expect(liveStatus(page)).toBeVisible();
});

test("announces a newer version of the console", { tag: "@full" }, async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  const navigation = { clusters: 1, issues: 0, is_alert: false, has_warning: false, running_changes: 0, console: [], emergency: null, build: "/assets/another.js" };
  const snapshot = `id: 1\npage: 0\nevent: snapshot\ndata: ${JSON.stringify({ navigation })}\n\n`;
  await withoutSharedWorker(page);
  await page.route(/\/events\?/, (route) => route.fulfill({ contentType: "text/event-stream", body: snapshot }));
  await page.goto(`${demo.address}/audit`);
  const message = page.getByRole("status").filter({ hasText: "Quorate was updated" });
  await expect(message).toBeVisible();

  await page.unroute(/\/events\?/);
  await message.getByRole("link", { name: "Reload" }).click();
  await expect(liveStatus(page)).toBeVisible();
  await expect(message).toBeHidden();
});
