// Page object for a plan: its dialog and its page.

import { expect, type Locator, type Page } from "@playwright/test";
import { until } from "../clusters/program.ts";
import { liveStatus } from "./frame.ts";

/** Long enough for a step on a busy machine. */
const STEP_TIMEOUT_MS = 120_000;

export class PlanPage {
  private constructor(readonly page: Page) {}

  /** Fills in the open dialog, starts the plan, and waits for its page. */
  static async start(page: Page, reason: string, newMember?: string): Promise<PlanPage> {
    const dialog = page.getByRole("dialog");
    if (newMember !== undefined) await dialog.getByLabel(/^Address of the new member/).fill(newMember);
    await dialog.getByLabel(/^Reason/).fill(reason);
    // After a failure, the cluster may need a new leader first. A user would try again, too.
    await expect(async () => {
      await dialog.getByRole("button", { name: "Preview" }).click();
      await expect(dialog.getByRole("list", { name: "Steps" })).toBeVisible({ timeout: 5_000 });
    }).toPass({ timeout: 60_000 });
    await dialog.getByRole("button", { name: "Start plan" }).click();
    return PlanPage.opened(page);
  }

  /** Waits for the page of a plan that was just started. */
  static async opened(page: Page): Promise<PlanPage> {
    await page.waitForURL(/\/plans\/[^/]+$/);
    await expect(liveStatus(page)).toBeVisible();
    return new PlanPage(page);
  }

  get sentence(): Locator {
    return this.page.locator(".head-sentence");
  }

  get currentStep(): Locator {
    return this.page.locator('[aria-current="step"]');
  }

  get command(): Locator {
    return this.currentStep.getByRole("group", { name: "Command of this step" });
  }

  /** Calls `act` once for each task that the page asks for, until the plan has succeeded. Returns the tasks. */
  async follow(act: (task: string) => Promise<void>): Promise<string[]> {
    const tasks: string[] = [];
    for (;;) {
      const next = await until(`the next task after [${tasks}]`, async () => {
        const sentence = (await this.sentence.innerText()).trim();
        if (/^(Stopped|Paused|Cancelled)\b/.test(sentence)) throw new Error(sentence);
        if (sentence.startsWith("Succeeded.")) return null;
        const task = /^Waiting for you:\s+(.*)$/.exec(sentence)?.[1];
        return task === undefined || tasks.includes(task) ? undefined : task;
      }, { timeout: STEP_TIMEOUT_MS });
      if (next === null) return tasks;
      tasks.push(next);
      await act(next);
    }
  }

  /** Runs each command that the page shows, and confirms where it asks for that, until the plan has succeeded. */
  async followCommands(run: (command: string) => Promise<void>) {
    for (let done = 0; ; ) {
      const next = await until(`the next task after step ${done}`, async () => {
        const shown = await this.readTask();
        if (/^(Stopped|Paused|Cancelled)\b/.test(shown.sentence)) throw new Error(shown.sentence);
        if (shown.sentence.startsWith("Succeeded.")) return null;
        return shown.sentence.startsWith("Waiting for you:") && shown.step > done ? shown : undefined;
      }, { timeout: STEP_TIMEOUT_MS });
      if (next === null) return;
      if (next.command !== undefined) await run(next.command);
      if (next.needsConfirmation) {
        const loaded = this.page.waitForEvent("load");
        await this.currentStep.getByRole("button", { name: "Confirm that it is done" }).click();
        await loaded;
        await expect(this.page.getByRole("main")).not.toContainText("The step was not confirmed");
      }
      done = next.step;
    }
  }

  /** In one call, so that all parts belong to the same step. */
  private readTask() {
    return this.page.getByRole("main").evaluate((main) => {
      const text = (selector: string) => main.querySelector(selector)?.textContent?.trim();
      return {
        sentence: text(".head-sentence") ?? "",
        step: Number(text('[aria-current="step"] .plan-mark')),
        command: text('[aria-current="step"] .command-text'),
        needsConfirmation: text('[aria-current="step"] .button-primary[value="confirm"]') !== undefined,
      };
    });
  }
}
