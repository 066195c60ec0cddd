// The command palette and the keyboard shortcuts. Nothing is confirmed, so the demo is shared.

import type { Page } from "@playwright/test";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus, openUserMenu } from "../pages/frame.ts";
import { holdBack } from "../pages/network.ts";

const TITLE = "Search or run a command";

function paletteOf(page: Page) {
  const dialog = page.getByRole("dialog", { name: TITLE });
  return { dialog, field: dialog.getByRole("combobox"), selected: dialog.getByRole("option", { selected: true }) };
}

test("the palette finds a member and opens an action's preview", async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  await expect(liveStatus(page)).toBeVisible();
  const { dialog, field, selected } = paletteOf(page);

  // The text and Enter wait for the part that is still loading.
  const releasePart = await holdBack(page, /\.wasm$/);
  await page.keyboard.press("Control+k");
  await page.keyboard.type("node-2");
  await page.keyboard.press("Enter");
  await expect(field).toHaveValue("node-2");
  releasePart();
  await expect(page).toHaveURL(/\/clusters\/demo\?member=node-2$/);
  await expect(dialog).toBeHidden();
  await page.getByRole("dialog", { name: "node-2" }).getByRole("link", { name: "Close" }).click();

  const button = page.getByRole("button", { name: TITLE });
  await button.click();
  await expect(selected).toContainText("Fleet");
  await page.keyboard.press("ArrowDown");
  await expect(selected).toContainText("Hosts");
  await expect(field).toHaveAttribute("aria-activedescendant", (await selected.getAttribute("id"))!);
  await checkAccessibility(page, "palette");

  // A late response does not replace a newer one.
  const releaseSearch = await holdBack(page, /\/api\/ui\/search$/, '"audit"');
  const asked = page.waitForRequest((request) => request.postData()?.includes('"audit"') === true);
  await field.fill("audit");
  const late = await asked;
  await field.fill("no-such-thing");
  await expect(dialog.getByRole("status")).toContainText("Nothing matches");
  releaseSearch();
  await (await late.response())!.finished();
  await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(resolve)));
  await expect(dialog.getByRole("option")).toHaveCount(0);
  await page.keyboard.press("Escape");
  await expect(button).toBeFocused();

  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Changes" }).click();
  await expect(page).toHaveURL(/\/changes$/);
  await page.keyboard.press("Meta+k");
  await page.keyboard.type("take a snapshot");
  await page.keyboard.press("Enter");
  const preview = page.getByRole("dialog", { name: "Take a snapshot" });
  await expect(preview.getByLabel(/^Reason/)).toBeVisible();
  await expect(preview.getByRole("button", { name: "Cancel" })).toBeFocused();
  await expect(page).toHaveURL(/\/clusters\/demo$/);
});

test("shortcuts are listed, work, and can be switched off", async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  await new ClusterPage(page).open(demo.address, "demo");
  const { dialog } = paletteOf(page);

  await page.keyboard.press("?");
  await expect(dialog.locator("kbd")).toHaveText(["Ctrl K", "Cmd K", "/", "g f", "g h", "j", "k", "Enter", "?"]);
  await page.keyboard.press("Escape");
  await expect(dialog).toBeHidden();
  // The closed dialog's field keeps the focus until the next frame, and would swallow a key.
  await expect(page.locator("dialog :focus")).toHaveCount(0);

  await page.keyboard.type("jjjk");
  await expect(page.getByRole("main").locator("tbody tr").nth(1).getByRole("link").first()).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(page).toHaveURL(/\?member=/);
  await expect(page.getByRole("heading", { name: "Where it runs" })).toBeVisible();
  await page.keyboard.type("gf");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(/Fleet/);

  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Audit" }).click();
  await expect(page.getByRole("searchbox")).toBeVisible();
  await page.keyboard.press("/");
  await expect(page.getByRole("searchbox")).toBeFocused();

  await openUserMenu(page);
  await page.getByRole("checkbox", { name: /^Shortcuts/ }).uncheck();
  await page.keyboard.press("Escape");
  await page.keyboard.press("?");
  await expect(dialog).toBeHidden();
});
