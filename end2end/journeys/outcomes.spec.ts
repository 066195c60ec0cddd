// What the page shows after an action: the dialog closes on navigation, and a secret that is shown only once
// is visible.

import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { liveStatus } from "../pages/frame.ts";

test("a link in the dialog closes the dialog", { tag: "@full" }, async ({ demo, signedIn }) => {
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  const dialog = await cluster.openDialog("Take snapshot");
  await dialog.getByLabel(/^Reason/).fill("Before it's upgraded");
  await dialog.getByText("Steps and command").click();
  await expect(dialog.getByRole("group", { name: "Equivalent command" })).toHaveText(
    "quorate ctl snapshot demo --reason 'Before it'\\''s upgraded'",
  );
  await cluster.confirmChange("Take snapshot", "Before the upgrade");
  await dialog.getByRole("link", { name: "Open change" }).click();
  await expect(page).toHaveURL(/\/changes\/./);
  await expect(page.getByRole("dialog")).toBeHidden();
  await expect(page.getByRole("heading", { level: 1, name: /snapshot of demo/ })).toBeVisible();
});

test("a new token is visible and has the focus", { tag: "@full" }, async ({ demo, signedIn }) => {
  const page = await signedIn(demo, { viewport: { width: 1280, height: 600 } });
  await page.goto(`${demo.address}/access?section=tokens`);
  await expect(liveStatus(page)).toBeVisible();
  await page.getByText("New token", { exact: true }).click();
  const form = page.locator("form", { has: page.locator("#new-token-name") });
  await form.getByLabel("Name", { exact: true }).fill("pipeline");
  await form.getByRole("checkbox", { name: /viewer/ }).check();
  await form.getByRole("button", { name: "Create token" }).click();
  const message = page.locator(".said");
  await expect(message).toContainText("it is not shown again");
  await expect(message).toBeFocused();
  await expect(message).toBeInViewport();
});
