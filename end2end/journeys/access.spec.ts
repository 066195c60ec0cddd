// Accessibility: WCAG checks by axe in both themes, a small screen, keyboard only.

import { expect, test } from "../console/fixtures.ts";
import { screenshot, tabTo, violations } from "../console/accessibility.ts";
import { FORMS, PAGES } from "../pages/all.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

/** `/access?section=people` becomes `page-access-section-people`. */
const pictureName = (path: string) => (path === "/" ? "page-fleet" : `page${path.replace(/\W+/g, "-")}`);

for (const colorScheme of ["light", "dark"] as const) {
  const suffix = colorScheme === "dark" ? "-dark" : "";

  test.describe(`${colorScheme} theme`, () => {
    test("pages pass axe", { tag: "@full" }, async ({ demo, signedIn }) => {
      const page = await signedIn(demo, { colorScheme, reducedMotion: "reduce" });
      for (const [path] of PAGES) {
        await page.goto(`${demo.address}${path}`);
        await expect(liveStatus(page)).toBeVisible();
        expect(await violations(page), path).toEqual([]);
        await screenshot(page, `${pictureName(path)}${suffix}`);
      }
      for (const path of FORMS) {
        await page.goto(`${demo.address}${path}`);
        expect(await violations(page), path).toEqual([]);
        await screenshot(page, `${pictureName(path)}${suffix}`);
      }
    });

    test("change dialog and sign-in page pass axe", { tag: "@full" }, async ({ demo, signedIn, browser, browserErrors }) => {
      const page = await signedIn(demo, { colorScheme, reducedMotion: "reduce" });
      const cluster = await new ClusterPage(page).open(demo.address, "demo");
      const dialog = await cluster.openDialog("Promote", "node-4");
      await expect(dialog.getByRole("list", { name: "Checks" })).toBeVisible();
      expect(await violations(page)).toEqual([]);
      await screenshot(page, `change-dialog${suffix}`);

      const signedOut = await browser.newContext({ colorScheme, reducedMotion: "reduce" });
      browserErrors.listen(signedOut);
      const signIn = await signedOut.newPage();
      await signIn.goto(`${demo.address}/sign-in`);
      expect(await violations(signIn)).toEqual([]);
      await screenshot(signIn, `page-sign-in${suffix}`);
      await signedOut.close();
    });
  });
}

test("pages fit a 390 px wide screen", { tag: "@full" }, async ({ demo, signedIn }) => {
  const page = await signedIn(demo, { viewport: { width: 390, height: 844 } });
  for (const [path] of PAGES) {
    await page.goto(`${demo.address}${path}`);
    await expect(liveStatus(page)).toBeVisible();
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
    expect(overflow, `${path} is wider than the screen`).toBeLessThanOrEqual(0);
    await screenshot(page, `${pictureName(path)}-390`);
  }
  const rail = page.getByRole("navigation", { name: "Main" });
  for (const name of ["Fleet", "Issues", "Changes", "Snapshots", "Activity", "Audit", "Access"]) {
    await expect(rail.getByRole("link", { name })).toBeVisible();
  }
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  await expect(cluster.button("Add learner")).toBeVisible();
  await expect(cluster.button("Take snapshot")).toBeVisible();
  const dialog = await cluster.openDialog("Promote", "node-4");
  await expect(dialog.getByLabel(/^Reason/)).toBeVisible();
  const wide = await dialog.evaluate((element) => element.scrollWidth - element.clientWidth);
  expect(wide, "the dialog is wider than the screen").toBeLessThanOrEqual(0);
  await screenshot(page, "change-dialog-390");
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await expect(dialog).toBeHidden();
});

test("promotes a learner by keyboard only", { tag: "@full" }, async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const focused = (name: RegExp) => expect(page.locator(":focus")).toHaveAccessibleName(name);

  await tabTo(page, cluster.button("Promote", "node-4"));
  await page.keyboard.press("Enter");
  await expect(cluster.dialog).toBeVisible();
  await focused(/Cancel/);
  await expect(cluster.dialog.getByRole("list", { name: "Checks" })).toBeVisible();
  await tabTo(page, cluster.dialog.getByLabel(/^Reason/), true);
  await page.keyboard.type("Another voter, by keyboard");
  await page.keyboard.press("Enter");
  await expect(cluster.dialog.getByText("Succeeded", { exact: true })).toBeVisible({ timeout: 30_000 });
  await focused(/Close/);
  await page.keyboard.press("Enter");
  await expect(cluster.dialog).toBeHidden();
  await expect(cluster.row("node-4").getByText("voter", { exact: true })).toBeVisible();
  expect(await demo.role("node-4")).toBe("voter");
});
