// Page object for a cluster's page: its table, buttons and dialog.

import { expect, type Locator, type Page } from "@playwright/test";
import { BrowserErrors } from "../console/fixtures.ts";
import { liveStatus } from "./frame.ts";

export type Verb = "Add learner" | "Promote" | "Demote" | "Remove" | "Transfer leadership" | "Make leader" | "Take snapshot" | "Defragment" | "Compact"
  | "Maintenance" | "Replace member" | "Rolling restart";

/** A completed change with its audit entries. */
export interface CompletedChange {
  reason: string;
  intent: number;
  outcome: number;
}

export class ClusterPage {
  constructor(readonly page: Page) {}

  /** Opens the page and waits until it is live. */
  async open(address: string, name: string): Promise<this> {
    await this.page.goto(`${address}/clusters/${name}`);
    await this.waitUntilLive();
    return this;
  }

  async waitUntilLive() {
    await expect(liveStatus(this.page)).toBeVisible();
  }

  get table(): Locator {
    return this.page.getByRole("main").getByRole("table", { name: /members/i });
  }

  row(member: string): Locator {
    return this.table.getByRole("row").filter({ has: this.page.getByRole("rowheader", { name: member }) });
  }

  get leaderRow(): Locator {
    return this.table.getByRole("row").filter({ has: this.page.getByText("leader", { exact: true }) });
  }

  /** The status summary in the header. */
  get summary(): Locator {
    return this.page.locator(".head-sentence");
  }

  /** Opens the causes and the other ways of the banner. */
  async openDetails() {
    const details = this.page.locator("main .banner-more");
    if ((await details.getAttribute("open")) === null) await details.locator("> summary").click();
  }

  get dialog(): Locator {
    return this.page.getByRole("dialog");
  }

  /** The button that opens the dialog of a change: in the member's row, or in the header without a member. */
  button(verb: Verb, member?: string): Locator {
    const where = member === undefined ? this.page.locator("header.head") : this.row(member);
    // Match only the beginning: the reason why a button is disabled may contain other verbs.
    return where.getByRole("button", { name: new RegExp(`^${verb}`) });
  }

  /** The button; opens the "More" menu of the row or the header if the button is in there. */
  async findButton(verb: Verb, member?: string): Promise<Locator> {
    const button = this.button(verb, member);
    if (member !== undefined) {
      await expect(this.row(member)).toBeVisible();
      if (!(await button.isVisible())) await this.row(member).locator("summary").click();
    } else if (verb === "Replace member" || verb === "Rolling restart" || verb === "Compact") {
      await this.page.locator("header.head summary").click();
    }
    return button;
  }

  /** Opens the dialog. */
  async openDialog(verb: Verb, member?: string): Promise<Locator> {
    await (await this.findButton(verb, member)).click();
    await expect(this.dialog).toBeVisible();
    return this.dialog;
  }

  /**
   * Fills in a reason, confirms, and waits until the change has succeeded. If the cluster changes in
   * between (on a busy machine the leader may change), reviews the change again, as a user would.
   */
  async confirmChange(verb: Verb, reason: string) {
    await this.dialog.getByLabel(/^Reason/).fill(reason);
    const confirm = this.dialog.getByRole("button", { name: verb, exact: true });
    const done = this.dialog.getByText("Succeeded", { exact: true });
    const again = this.dialog.getByRole("button", { name: "Review again" });
    const failed = this.dialog.getByText("Failed", { exact: true });
    for (let attempt = 0; attempt < 4; attempt += 1) {
      await expect(confirm.or(again)).toBeVisible();
      if (!(await again.isVisible())) {
        await expect(confirm).not.toHaveAttribute("aria-disabled", "true", { timeout: 20_000 });
        await confirm.click();
        await expect(done.or(again).or(failed)).toBeVisible({ timeout: 45_000 });
        // Chromium logs the refusal that the dialog now shows as an error.
        if (await again.isVisible()) BrowserErrors.of(this.page)?.expect(/status of 409 .*\/api\/ui\/submit\)/);
      }
      if (await failed.isVisible()) throw new Error(await this.dialog.getByRole("status").first().innerText());
      if (await done.isVisible()) return;
      await again.click();
    }
    await expect(done).toBeVisible();
  }

  /** Opens the dialog, fills in what this verb needs, and runs the change. */
  async change(verb: Verb, member?: string, prepare?: (dialog: Locator) => Promise<void>): Promise<CompletedChange> {
    const reason = `Journey: ${verb} ${member ?? ""}`.trim();
    await this.openDialog(verb, member);
    await prepare?.(this.dialog);
    await this.confirmChange(verb, reason);
    return { reason, ...(await this.closeAndReadEntries()) };
  }

  /** Closes the dialog after a change and returns the numbers of its audit entries. */
  async closeAndReadEntries(): Promise<{ intent: number; outcome: number }> {
    const number = async (kind: string) => {
      const link = this.dialog.getByRole("link", { name: new RegExp(`Audit entry \\d+ \\(${kind}\\)`) });
      await expect(link).toBeVisible();
      return Number(/\d+/.exec(await link.innerText())![0]);
    };
    const entries = { intent: await number("intent"), outcome: await number("outcome") };
    await this.dialog.getByRole("button", { name: "Close" }).click();
    await expect(this.dialog).toBeHidden();
    return entries;
  }
}

/** The mark on the row of the leader. */
export const LEADER = "main table .role-leader";

/** The leader that the page showed from a point in time. */
export interface ShownLeader {
  /** Unix time in milliseconds. */
  at: number;
  leader: string | null;
}

/** Records, from inside the page, every change of the shown leader. */
export async function recordLeader(page: Page) {
  await page.evaluate((mark) => {
    const shown = () => {
      const tag = document.querySelector(mark);
      return tag?.closest("tr")?.querySelector("th")?.querySelector("[data-member], a, button, strong, span")?.textContent?.trim()
        ?? tag?.closest("tr")?.querySelector("th")?.textContent?.trim() ?? null;
    };
    const history = [{ at: Date.now(), leader: shown() }];
    Object.assign(window, { shownLeaders: history });
    new MutationObserver(() => {
      const leader = shown();
      if (leader !== history[history.length - 1]!.leader) history.push({ at: Date.now(), leader });
    }).observe(document.body, { subtree: true, childList: true, characterData: true, attributes: true });
  }, LEADER);
}

export async function shownLeaders(page: Page): Promise<ShownLeader[]> {
  return page.evaluate(() => (window as unknown as { shownLeaders: ShownLeader[] }).shownLeaders);
}
