// Phone screens: touch targets are large enough, and opened menus and details are visible.

import { expect, test } from "../console/fixtures.ts";
import { PAGES } from "../pages/all.ts";
import { ClusterPage } from "../pages/cluster.ts";
import type { Page } from "@playwright/test";
import { liveStatus } from "../pages/frame.ts";

const PHONE = { viewport: { width: 390, height: 844 } };
/** The minimum height of a touch target in pixels. Chips and links within text are exempt. */
const MIN_HEIGHT = 44;
/** How long a busy machine may take to show a page. */
const LONG = { timeout: 30_000 };

/** The touch targets that are too small. */
async function tooSmall(page: Page): Promise<string[]> {
  return page.evaluate((least) => {
    const targets = document.querySelectorAll("button, .button, .quiet, select, summary, nav a.rail-link, input:not([type=checkbox], [type=hidden])");
    return [...targets]
      .filter((element) => element.checkVisibility() && !element.matches(".chip"))
      .map((element) => [element, Math.round(element.getBoundingClientRect().height)] as const)
      .filter(([, height]) => height < least)
      .map(([element, height]) => `${height} px: ${element.outerHTML.slice(0, 120)}`);
  }, MIN_HEIGHT);
}

test("touch targets are large enough", { tag: "@full" }, async ({ demo, signedIn }) => {
  test.setTimeout(240_000);
  const page = await signedIn(demo, PHONE);
  for (const [path] of PAGES) {
    await page.goto(`${demo.address}${path}`);
    await expect(liveStatus(page)).toBeVisible(LONG);
    await expect.poll(() => tooSmall(page), { ...LONG, message: path }).toEqual([]);
  }
});

test("a member's menu and details open on the screen", { tag: "@full" }, async ({ demo, signedIn }) => {
  test.setTimeout(240_000);
  const page = await signedIn(demo, PHONE);
  await page.goto(`${demo.address}/clusters/demo`);
  await expect(liveStatus(page)).toBeVisible(LONG);
  const row = new ClusterPage(page).row("node-2");
  await row.locator("summary").click();
  const menu = row.locator(".menu-list");
  await expect(menu).toBeVisible(LONG);
  const box = (await menu.boundingBox())!;
  expect(box.x, "the menu begins on the screen").toBeGreaterThanOrEqual(0);
  expect(box.x + box.width, "and ends there").toBeLessThanOrEqual(PHONE.viewport.width);
  await page.keyboard.press("Escape");
  await expect(menu).toBeHidden(LONG);

  await row.getByRole("link", { name: "node-2" }).click();
  const details = page.getByRole("dialog", { name: "node-2" });
  await expect(details.getByText("Why it counts as a voter")).toBeInViewport(LONG);
  await details.getByRole("link", { name: "Close" }).click();
  await expect(details).toBeHidden(LONG);
});
