// The fixtures of every journey: clusters, a signed-in page, and the check that the browser's console
// shows no errors.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test as base, expect, type Browser, type BrowserContext, type Page } from "@playwright/test";
import { Demo } from "../clusters/demo.ts";
import { Etcd } from "../clusters/etcd.ts";
import { OpenBao } from "../clusters/openbao.ts";
import { ConsoleServer } from "./server.ts";

/** The errors in the browser's console. A journey that causes an error must expect it first. */
export class BrowserErrors {
  private static readonly byContext = new WeakMap<BrowserContext, BrowserErrors>();
  private readonly recorded: string[] = [];
  private readonly expected: RegExp[] = [];

  /** For page objects that handle an error themselves. */
  static of(page: Page): BrowserErrors | undefined {
    return BrowserErrors.byContext.get(page.context());
  }

  listen(context: BrowserContext) {
    BrowserErrors.byContext.set(context, this);
    context.on("console", (message) => {
      if (message.type() === "error") {
        this.recorded.push(`${message.type()}: ${message.text()} (${message.location().url})`);
      }
    });
    context.on("weberror", (error) => this.recorded.push(`uncaught: ${error.error().stack ?? error.error().message}`));
  }

  /** Ignores errors that match. */
  expect(pattern: RegExp) {
    this.expected.push(pattern);
  }

  get all(): string[] {
    return this.recorded.filter((text) => !this.expected.some((pattern) => pattern.test(text)));
  }
}

interface Journey {
  browserErrors: BrowserErrors;
  /** Starts a cluster for this journey alone, which it may kill, freeze and change. */
  ownDemo: (args?: string[]) => Promise<Demo>;
  /** A real etcd cluster for this journey alone. */
  etcd: Etcd;
  /** A real OpenBao cluster for this journey alone. */
  openbao: OpenBao;
  /** A console that monitors it under the name `bao`, and a sign-in link for an admin. */
  openbaoConsole: SignIn & { config: string };
  /** Starts a console for this journey alone, with these tables in its configuration; with a sign-in link for an admin. */
  ownConsole: (tables: string) => Promise<SignIn & { config: string; newLink: ConsoleServer["newLink"] }>;
  /** Opens a signed-in page in a new browser context. */
  signedIn: (link: SignIn, options?: Parameters<Browser["newContext"]>[0]) => Promise<Page>;
}

interface Shared {
  /** A cluster that journeys must not change, because they share it. */
  demo: Demo;
}

/** The address and a one-time sign-in link. The link works once, so its session is stored and reused. */
export interface SignIn {
  address: string;
  link: string;
}

/** Sessions by link, for links that were already used. */
const sessions = new Map<string, Awaited<ReturnType<BrowserContext["storageState"]>>>();

export const test = base.extend<Journey, Shared>({
  demo: [
    async ({}, use, info) => {
      const demo = await Demo.start(folderOf(info.project.outputDir, `demo-${info.workerIndex}`));
      await use(demo);
      await demo.stop();
    },
    { scope: "worker", timeout: 90_000 },
  ],

  ownDemo: async ({}, use, info) => {
    const running: Demo[] = [];
    await use(async (args = []) => {
      const demo = await Demo.start(folderOf(info.outputPath(), `demo-${running.length}`), args);
      running.push(demo);
      return demo;
    });
    await Promise.all(running.map((demo) => demo.stop()));
  },

  etcd: [
    async ({}, use, info) => {
      const etcd = await Etcd.start(info.outputPath("etcd"));
      await use(etcd);
      await etcd.stop();
    },
    { scope: "test", timeout: 120_000 },
  ],

  openbao: async ({}, use, info) => {
    const bao = await OpenBao.start(folderOf(info.outputPath(), "openbao"));
    await use(bao);
    await bao.stop();
  },

  openbaoConsole: async ({ openbao }, use, info) => {
    const served = await ConsoleServer.start(folderOf(info.outputPath(), "console"), openbao.table("bao"));
    await use({ address: served.address, config: served.config, link: served.newLink("ada", "admin") });
    await served.stop();
  },

  ownConsole: async ({}, use, info) => {
    const running: ConsoleServer[] = [];
    await use(async (tables) => {
      const served = await ConsoleServer.start(folderOf(info.outputPath(), `console-${running.length}`), tables);
      running.push(served);
      const newLink = served.newLink.bind(served);
      return { address: served.address, config: served.config, link: newLink("ada", "admin"), newLink };
    });
    await Promise.all(running.map((served) => served.stop()));
  },

  browserErrors: [
    async ({}, use) => {
      const browserErrors = new BrowserErrors();
      await use(browserErrors);
      expect(browserErrors.all, "the browser's console shows no errors").toEqual([]);
    },
    { auto: true },
  ],

  context: async ({ context, browserErrors }, use) => {
    browserErrors.listen(context);
    await use(context);
  },

  signedIn: async ({ browser, browserErrors }, use) => {
    const contexts: BrowserContext[] = [];
    await use(async ({ address, link }, options = {}) => {
      const context = await browser.newContext({ ...options, storageState: sessions.get(link) });
      contexts.push(context);
      browserErrors.listen(context);
      const page = await context.newPage();
      if (!sessions.has(link)) {
        // An HTTP request, because a rendered page would be left while it still loads.
        await useLink(context, link);
        sessions.set(link, await context.storageState());
      }
      await page.goto(`${address}/`);
      return page;
    });
    await Promise.all(contexts.map((context) => context.close()));
  },
});

export { expect };

/** Submits the form of a one-time link's page without rendering the page. */
export function useLink(context: BrowserContext, link: string) {
  return context.request.post(link, { form: {}, headers: { "sec-fetch-site": "same-origin" } });
}

export function folderOf(parent: string, name: string): string {
  const folder = join(parent, name);
  mkdirSync(folder, { recursive: true });
  return folder;
}
