// A search of the audit log that takes many requests. `step=2` makes a short log take as many as a long one.

import { simulatedClusters } from "../bench/clusters.ts";
import { expect, test } from "../console/fixtures.ts";
import { run } from "../console/quorate.ts";

test("a long search shows its progress, stops and continues", async ({ ownConsole, signedIn }) => {
  const served = await ownConsole(simulatedClusters(1));
  for (const name of ["needle-old", "hay-1", "hay-2", "hay-3", "hay-4", "hay-5", "hay-6", "needle-new"]) {
    run("token", "create", name, "--role", "viewer", "--config", served.config);
  }
  const url = `${served.address}/audit?q=needle&step=2`;
  const page = await signedIn(served);
  const rows = page.getByRole("main").locator("tbody").getByRole("row");
  const status = page.getByRole("main").getByRole("status");

  // The steps after the first result wait.
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  let held = 0;
  await page.route(/\/api\/ui\/audit-rows$/, async (route) => {
    if ((await rows.count()) > 0) {
      held += 1;
      await released;
    }
    await route.continue();
  });
  await page.goto(url);
  await expect(rows).toHaveText([/needle-new/]);
  await expect(status).toHaveText(/^Searched back to \d{4}-\d\d-\d\d: 1 found so far, \d+ entries not searched yet/);
  await expect(page.getByRole("progressbar")).toBeVisible();
  await expect.poll(() => held).toBe(1);

  await page.getByRole("button", { name: "Stop" }).click();
  const stoppedAt = await status.innerText();
  release();
  // Long enough to show that the search does not go on.
  await page.waitForTimeout(1_000);
  expect(held).toBe(1);
  await expect(status).toHaveText(stoppedAt);

  await page.getByRole("button", { name: "Continue" }).click();
  await expect(status).toHaveText("The search is complete.");
  await expect(rows).toHaveText([/needle-new/, /needle-old/]);
  await expect(page.getByRole("button", { name: "Stop" })).toBeHidden();

  const unscripted = await signedIn(served, { javaScriptEnabled: false });
  await unscripted.goto(url);
  await expect(unscripted.getByRole("main").getByRole("status")).toContainText("not searched yet");
  await unscripted.getByRole("link", { name: "Search all entries" }).click();
  await expect(unscripted.getByRole("main").locator("tbody").getByRole("row")).toHaveText([/needle-new/, /needle-old/]);
});
