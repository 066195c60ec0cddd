import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { run } from "../console/quorate.ts";
import { liveStatus, signOut } from "../pages/frame.ts";

test.describe("signing in", () => {
  for (const scripts of [true, false]) {
    test(`E7: a one-time link asks for a password and works once with scripts ${scripts ? "on" : "off"}`, { tag: scripts ? [] : "@full" }, async ({ browser, browserErrors, demo }) => {
      const link = run("user", "link", "admin", "--data", demo.data).at(-1)!;
      const context = await browser.newContext({ javaScriptEnabled: scripts });
      browserErrors.listen(context);
      const page = await context.newPage();
      // Opening the link does not use it up, because mail filters open links.
      await page.goto(link);
      await page.goto(link);
      await expect(page.getByText("This link signs you in as admin.")).toBeVisible();
      if (scripts) await checkAccessibility(page, "one-time-link");
      await page.getByRole("button", { name: "Sign in" }).click();
      // Without a password, the user could not sign in again.
      await expect(page.getByRole("heading", { name: "Set a password" })).toBeVisible();
      if (scripts) await checkAccessibility(page, "set-password");
      await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: /^Fleet/ }).click();
      await expect(page.getByRole("heading", { level: 1, name: "Fleet" })).toBeVisible();
      await expect(page.getByRole("main").locator('a[href$="/clusters/demo"]').first()).toBeVisible();

      await signOut(page);
      await expect(page).toHaveURL(/\/sign-in/);
      await page.goto(link);
      await expect(page.getByText("This one-time link has expired or was already used.")).toBeVisible();
      await page.goto(`${demo.address}/clusters/demo`);
      await expect(page).toHaveURL(/\/sign-in/);
      await context.close();
    });
  }

  test("a wrong password does not reveal whether the user exists", async ({ page, demo }) => {
    await page.goto(`${demo.address}/sign-in`);
    await page.getByLabel("Name").fill("nobody");
    await page.getByLabel("Password").fill("not the password of anybody");
    await page.getByLabel("Password").press("Enter");
    await expect(page.getByText("Name or password is wrong.")).toBeVisible();
  });

  test("shows that the session was ended elsewhere", { tag: "@full" }, async ({ ownDemo, signedIn, browserErrors }) => {
    const demo = await ownDemo();
    const page = await signedIn(demo);
    const other = await signedIn({ address: demo.address, link: run("user", "link", "admin", "--data", demo.data).at(-1)! });
    await page.goto(`${demo.address}/clusters/demo`);
    await expect(liveStatus(page)).toBeVisible();

    browserErrors.expect(/401|403|EventSource|Failed to load resource/);
    await other.goto(`${demo.address}/access?section=sessions`);
    // A click before scripts run has no effect.
    await expect(liveStatus(other)).toBeVisible();
    await other.getByRole("button", { name: /End the session of admin/ }).first().click();
    await expect(page.getByRole("link", { name: "Sign in again" })).toBeVisible();
    await page.reload();
    await expect(page).toHaveURL(/\/sign-in/);
  });
});
