// The tests that run behind every proxy.

import { mkdirSync } from "node:fs";
import { expect, test, type BrowserContext, type Page } from "@playwright/test";
import { until } from "../clusters/program.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { JumpHost } from "./jump_host.ts";
import { ProxySetup, type ProxyKind } from "./setup.ts";
import { liveStatus, signOut, withoutSharedWorker } from "../pages/frame.ts";

/** The limit for streamed events: long, but far below the delay of a proxy that buffers responses. */
const STREAM_TIMEOUT_MS = 20_000;
const NAVIGATES = { "sec-fetch-mode": "navigate", accept: "text/html" };

export function journeys(kind: ProxyKind) {
  test.describe(`behind ${kind.name}`, { tag: "@full" }, () => {
    test.describe.configure({ mode: "default" });
    let setup: ProxySetup;

    test.beforeAll(async ({}, info) => {
      setup = await ProxySetup.start(kind, folderOf(info, "setup"));
    });
    test.afterAll(async () => setup?.stop());

    test("ignores forged identity headers", async () => {
      const page = await setup.request("/access", { headers: NAVIGATES });
      expect([302, 303, 307]).toContain(page.status);
      for (const name of [undefined, ...kind.forged]) {
        const forged: Record<string, string> = name === undefined ? {} : { [name]: "root" };
        const data = await setup.request("/events?page=fleet", { headers: { "sec-fetch-mode": "cors", ...forged } });
        expect([302, 303, 307, 400, 401], `${name}: ${data.body}`).toContain(data.status);
        const api = await setup.request("/api/v1/clusters", { headers: forged });
        expect([400, 401], `${name}: ${api.body}`).toContain(api.status);
      }
    });

    test("accepts a token without sign-on and logs the client's address", async () => {
      const without = await setup.request("/api/v1/clusters");
      expect(without.status).toBe(401);
      expect(without.headers["content-type"]).toContain("application/problem+json");
      const clusters = await setup.rest("GET", "/clusters");
      expect(clusters.status, clusters.body).toBe(200);
      const set = await startMaintenance(setup, "n2", { "x-forwarded-for": "203.0.113.9", forwarded: "for=203.0.113.9" });
      expect(set.status, set.body).toBe(201);
      await endMaintenance(setup, set.body);
      const log = JSON.parse((await setup.rest("GET", "/audit?limit=1000")).body);
      const entry = log.items.find((entry: any) => entry.action === "maintenance_started");
      expect(entry.source, JSON.stringify(entry)).toMatchObject({ peer: "127.0.0.1", client: "127.0.0.2" });
    });

    test("returns to the requested page after sign-in, with live updates", async ({ context, page }) => {
      await signIn(page, setup, "/clusters/blue?from=here", "anna");
      expect(new URL(page.url()).search).toBe("?from=here");
      await waitUntilLive(page);
      const protocol = await page.evaluate(() => (performance.getEntriesByType("navigation")[0] as any).nextHopProtocol);
      expect(protocol).toBe("h2");

      // Measure the delay from an event in the console to the page.
      const began = Date.now();
      const set = await startMaintenance(setup, "n3");
      expect(set.status, set.body).toBe(201);
      await expect(page.getByText("In maintenance", { exact: true }).first()).toBeVisible({ timeout: STREAM_TIMEOUT_MS });
      expect(Date.now() - began).toBeLessThan(STREAM_TIMEOUT_MS);
      await endMaintenance(setup, set.body);
      await checkEventsAreNotBuffered(setup, context);

      // Forged headers in addition to a real session: still anna, or refused.
      const cookie = await cookies(context, setup);
      for (const name of kind.forged) {
        const response = await setup.request("/access", { headers: { ...NAVIGATES, cookie, [name]: "root" } });
        // The styles in the page have the selector `:root`.
        const html = response.body.replace(/<style\b.*?<\/style>/gs, "");
        const annas = response.status === 200 && html.includes("anna") && !html.includes("root");
        expect(annas || response.status === 400, `${name}: ${response.status}`).toBe(true);
      }
    });

    test("quorate login works from a jump host", async ({ page }, info) => {
      const host = await JumpHost.start(folderOf(info, "jump-host"), setup.port);
      try {
        const login = host.spawn("login", setup.address, "--ca-file", setup.certificate);
        const code = await login.until("the code", (lines) => lines.join(" ").match(/[A-Z]{4}-[A-Z]{4}/)?.[0]);
        expect(login.lines[0]).toBe(`Open ${setup.address}/device and enter this code:`);
        const enterCode = async () => {
          await page.getByLabel("Code").fill(code);
          await page.getByRole("button", { name: "Continue" }).click();
        };
        await signIn(page, setup, "/device", "anna");
        await enterCode();
        await expect(page.getByText("127.0.0.2", { exact: true })).toBeVisible();
        await expect(page.getByText("Your browser has another address")).toBeVisible();
        if (kind.name === "nginx") await checkAccessibility(page, "login-question");
        await page.getByRole("button", { name: "Approve" }).click();
        await login.ended;
        expect(login.lines.at(-1)).toBe(`Signed in to ${setup.address}/ as anna for 12 hours.`);

        // It remembers the URL and the certificate.
        expect(await host.run("ctl", "clusters")).toContain("blue");
        const headers = { authorization: `Bearer ${host.token()}` };
        expect((await setup.request("/api/v1/audit", { headers })).status).toBe(403);
        await page.getByRole("link", { name: "Show sessions" }).click();
        await expect(page.getByRole("row", { name: /Command line/ })).toContainText("127.0.0.2");
        await page.goto(`${setup.address}/device`);
        await enterCode();
        await expect(page.getByText("This code is wrong, used or expired.")).toBeVisible();
        if (kind.name === "nginx") await checkAccessibility(page, "login-code");

        expect(await host.run("logout")).toContain("Signed out");
        expect((await setup.request("/api/v1/audit", { headers })).status).toBe(401);
      } finally {
        await host.stop();
      }
    });

    test("maps groups to roles with scripts off", async ({ browser }) => {
      for (const [person, word] of [["anna", "operator"], ["wim", "viewer"], ["eve", undefined]] as const) {
        const context = await browser.newContext({ ignoreHTTPSErrors: true, javaScriptEnabled: false });
        const page = await context.newPage();
        await signIn(page, setup, "/access", person);
        const you = page.getByRole("region", { name: "You" });
        await expect(you.getByText(person, { exact: true })).toBeVisible();
        const roles = you.getByText(/^(viewer|operator|admin|approver|auditor) on /);
        if (word === undefined) await expect(roles).toHaveCount(0);
        else await expect(roles).toHaveText([`${word} on all clusters`]);
        await context.close();
      }
    });

    test("shows the end of the session and returns to the same page", async ({ page }) => {
      // A short-lived token, for this sign-in only.
      if (kind.signIn === "proxy") setup.openId.tokenLife = 30;
      await signIn(page, setup, "/clusters/blue?from=here", "anna");
      const there = page.url();
      if (kind.signIn === "service") {
        await waitUntilLive(page);
        await setup.expire();
      }
      const again = page.getByRole("link", { name: "Sign in again" });
      await expect(again).toBeVisible({ timeout: 120_000 });
      await expect(page.getByText("Signed out").first()).toBeVisible();
      setup.openId.tokenLife = 3_600;
      await again.click();
      await waitUntilLive(page);
      expect(page.url()).toBe(there);
    });

    // Some sign-on services answer data requests with their sign-in page. This is simulated, so one proxy is enough.
    if (kind.name === "nginx") test("detects a sign-in page in place of data", async ({ page }) => {
      await signIn(page, setup, "/clusters/blue", "anna");
      const portal = { status: 200, contentType: "text/html", body: "<h1>Please sign in</h1>" };
      await withoutSharedWorker(page);
      await page.route(/\/events\?/, (route) => route.fulfill(portal));
      await page.reload();
      await expect(page.getByRole("link", { name: "Sign in again" })).toBeVisible();
      await page.unroute(/\/events\?/);
      await page.getByRole("link", { name: "Sign in again" }).click();
      await waitUntilLive(page);
    });

    test("signing out ends both sessions", async ({ context, page }) => {
      await signIn(page, setup, "/", "anna");
      await signOut(page);
      await page.waitForURL((url) => !url.pathname.endsWith("/sign-out") && url.pathname !== `${setup.mount}/`);
      const cookie = await cookies(context, setup);
      const data = await setup.request("/events?page=fleet", { headers: { "sec-fetch-mode": "cors", cookie } });
      expect([302, 303, 307, 401]).toContain(data.status);
      const log = JSON.parse((await setup.rest("GET", "/audit?limit=1000")).body);
      const ofBrowsers = log.items.filter((entry: any) => !entry.source.session?.startsWith("login-"));
      expect(ofBrowsers.map((entry: any) => entry.action)).toContain("sign_out");
    });

    test("works without a base path", async ({ page }, info) => {
      const own = await ProxySetup.start(kind, folderOf(info, "own"), "");
      try {
        await signIn(page, own, "/clusters/blue", "anna");
        await waitUntilLive(page);
        expect((await own.rest("GET", "/clusters")).status).toBe(200);
      } finally {
        await own.stop();
      }
    });
  });
}

/** Opens a page and completes the provider's sign-in. */
async function signIn(page: Page, setup: ProxySetup, path: string, person: string) {
  await page.goto(`${setup.address}${path}`);
  await page.locator('input[name="login"]').fill(person);
  await page.locator('input[name="password"]').fill("any");
  await page.locator('button[type="submit"]').click();
  await page.waitForURL(`${setup.address}${path}`);
}

async function waitUntilLive(page: Page) {
  await expect(liveStatus(page)).toBeVisible();
}

async function cookies(context: BrowserContext, setup: ProxySetup): Promise<string> {
  const all = await context.cookies(setup.address);
  return all.map(({ name, value }) => `${name}=${value}`).join("; ");
}

function startMaintenance(setup: ProxySetup, member: string, headers: Record<string, string> = {}) {
  return setup.rest("POST", "/maintenance", { cluster: "blue", members: [member], reason: "a journey" }, headers);
}

/** Ends it at once, so that the next one can start. */
async function endMaintenance(setup: ProxySetup, started: string) {
  const ended = await setup.rest("POST", `/maintenance/${JSON.parse(started).id}/end`, { force: true });
  expect(ended.status, ended.body).toBe(200);
}

/** Reads the event stream over HTTP/1.1 and checks that the proxy does not buffer it. */
async function checkEventsAreNotBuffered(setup: ProxySetup, context: BrowserContext) {
  const headers = { "sec-fetch-mode": "cors", "sec-fetch-site": "same-origin", cookie: await cookies(context, setup) };
  const began = Date.now();
  const stream = await setup.open("/events?page=cluster&name=blue", { headers });
  expect(stream.statusCode).toBe(200);
  expect(stream.headers["content-type"]).toContain("text/event-stream");
  let text = "";
  stream.setEncoding("utf8");
  stream.on("data", (piece: string) => (text += piece));
  stream.on("error", () => {});
  const events = () => text.split("\n\n").filter((block) => block.includes("event:")).length;
  try {
    await until("a snapshot and a delta while the stream is open", async () => (events() >= 2 ? true : undefined), {
      timeout: STREAM_TIMEOUT_MS,
    });
    expect(Date.now() - began).toBeLessThan(STREAM_TIMEOUT_MS);
  } finally {
    stream.destroy();
  }
}

function folderOf(info: { project: { outputDir: string }; workerIndex: number }, name: string): string {
  const folder = `${info.project.outputDir}/${name}-${info.workerIndex}-${process.pid}-${Date.now()}`;
  mkdirSync(folder, { recursive: true });
  return folder;
}
