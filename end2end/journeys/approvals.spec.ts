// A change that needs approval: one person requests it, another approves it with scripts off.

import { mkdirSync } from "node:fs";
import { checkAccessibility } from "../console/accessibility.ts";
import { ConsoleServer } from "../console/server.ts";
import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import type { Page } from "@playwright/test";

const REASON = "the third region goes live";

/** Requests the promotion of node-4 and returns the path of the change's page. */
async function requestPromotion(page: Page, address: string): Promise<string> {
  const cluster = await new ClusterPage(page).open(address, "approved");
  const dialog = await cluster.openDialog("Promote", "node-4");
  const confirm = dialog.getByRole("button", { name: "Request approval" });
  const again = dialog.getByRole("button", { name: "Review again" });
  const waits = dialog.getByText("Waiting for approval", { exact: true });
  await expect(dialog.getByText(/1 other person with the role approver must approve this/)).toBeVisible({ timeout: 30_000 });
  await dialog.getByLabel(/^Reason/).fill(REASON);
  // On a busy machine the leader may change: then review again, as a user would.
  for (let attempt = 0; attempt < 4; attempt += 1) {
    await expect(confirm.or(again)).toBeVisible({ timeout: 30_000 });
    if (!(await again.isVisible())) {
      await expect(confirm).not.toHaveAttribute("aria-disabled", "true", { timeout: 30_000 });
      await confirm.click();
      await expect(waits.or(again)).toBeVisible({ timeout: 45_000 });
    }
    if (await waits.isVisible()) break;
    await again.click();
  }
  await expect(waits).toBeVisible();
  const link = dialog.getByRole("link", { name: "Open change" });
  const path = await link.getAttribute("href");
  await dialog.getByRole("button", { name: "Close" }).click();
  return path!;
}

test("runs a change after another person approves it", { tag: "@full" }, async ({ ownDemo, signedIn, browserErrors }, info) => {
  test.setTimeout(240_000);
  const demo = await ownDemo();
  await demo.waitForLeader();
  const members = [...demo.nodes.values()].filter((node) => !node.spare);
  const folder = info.outputPath("console");
  mkdirSync(folder, { recursive: true });
  const served = await ConsoleServer.start(
    folder,
    `[[clusters]]
name = "approved"
kind = "agent"
seeds = ${JSON.stringify(members.map((node) => node.address))}
token_file = ${JSON.stringify(demo.tokenFile)}

[[approvals]]
actions = ["promote"]`,
  );
  try {
    // 409 is expected if the cluster changes during the review.
    browserErrors.expect(/409/);
    const ada = await signedIn({ address: served.address, link: served.newLink("ada", "operator") });
    const dana = await signedIn({ address: served.address, link: served.newLink("dana", "approver") }, { javaScriptEnabled: false });
    // An election between request and approval cancels the request, as it must: then request it again.
    let done = false;
    for (let attempt = 0; attempt < 4 && !done; attempt += 1) {
      const path = await requestPromotion(ada, served.address);
      await ada.goto(`${served.address}${path}`);
      await expect(ada.getByText("You requested this change, so another person must approve it.")).toBeVisible();
      await expect(ada.getByRole("button", { name: "Cancel request" })).toBeVisible();
      await checkAccessibility(ada, "change-waiting");

      await dana.goto(`${served.address}/changes`);
      const waiting = dana.getByRole("region", { name: "Waiting for approval" });
      await expect(waiting.getByText(REASON).first()).toBeVisible();
      await dana.goto(`${served.address}${path}`);
      await expect(dana.getByText("0 of 1", { exact: true })).toBeVisible();
      await dana.getByLabel(/^Your reason/).fill("looked at it");
      await dana.getByRole("button", { name: "Approve", exact: true }).click();
      await expect(dana).toHaveURL(new RegExp(`${path}(\\?problem=cluster-moved)?$`));

      const ended = ada.getByText(/^(Succeeded|Cancelled|Failed|Result unknown)$/).first();
      await expect(ended).toBeVisible({ timeout: 90_000 });
      await expect(ended).toHaveText(/^(Succeeded|Cancelled)$/);
      done = (await ended.innerText()) === "Succeeded";
    }
    expect(done, "approved and done").toBe(true);
    const approval = ada.getByRole("region", { name: "Approval" });
    await expect(approval.getByText("dana", { exact: true })).toBeVisible();
    await expect(approval.getByText(/looked at it$/)).toBeVisible();
    expect(await demo.role("node-4")).toBe("voter");
    await checkAccessibility(ada, "change-done");
    // Close the pages first: an open page would report errors when the console stops.
    await Promise.all([ada.close(), dana.close()]);
  } finally {
    await served.stop();
  }
});
