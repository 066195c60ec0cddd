// The mode `oidc`: without a proxy, Quorate signs users in at a real OpenID provider.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test, type Page } from "@playwright/test";
import { reservePort } from "../clusters/ports.ts";
import { Program, until } from "../clusters/program.ts";
import { quorate, run } from "../console/quorate.ts";
import { CLIENT, OpenId } from "./provider.ts";
import { write } from "./recipe.ts";
import { liveStatus, signOut } from "../pages/frame.ts";

interface OidcSetup {
  address: string;
  openId: OpenId;
  token: string;
  stop: () => Promise<void>;
}

async function start(folder: string): Promise<OidcSetup> {
  mkdirSync(folder, { recursive: true });
  const port = await reservePort();
  const address = `http://127.0.0.1:${port}`;
  const openId = await OpenId.start([`${address}/sign-in/callback`], {
    post_logout_redirect_uris: [`${address}/sign-in`],
    backchannel_logout_uri: `${address}/back-channel-logout`,
    backchannel_logout_session_required: true,
  });
  const config = write(
    folder,
    "quorate.toml",
    `[server]
listen = "127.0.0.1:${port}"
data_dir = "${join(folder, "data")}"

[identity]
mode = "oidc"
issuer = "${openId.issuer}"
client_id = "${CLIENT.id}"
client_secret_file = "${write(folder, "secret", CLIENT.secret)}"
scopes = ["openid", "profile", "groups"]
leeway = "1s"
provider_name = "Example Corp"

[[identity.grants]]
group = "raft-ops"
role = "operator"
clusters = ["*"]

[[identity.grants]]
group = "raft-watch"
role = "viewer"
clusters = ["*"]

[[clusters]]
name = "blue"
kind = "simulated"
`,
  );
  const console = new Program(quorate(), ["serve", "--config", config], { log: join(folder, "console.log") });
  let over = false;
  void console.ended.then(() => (over = true));
  const ready = await until(
    "the console is ready, or has ended",
    async () => {
      if (over) return "ended";
      try {
        return (await fetch(`${address}/readyz`)).ok ? "ready" : undefined;
      } catch {
        return undefined;
      }
    },
    { timeout: 90_000 },
  );
  const stop = async () => {
    await console.stop();
    await openId.stop();
  };
  if (ready === "ended") {
    await stop();
    throw new Error(`the console ended at once; its log is in ${folder}`);
  }
  const token = run("token", "create", "program", "--role", "admin", "--config", config).at(-1)!;
  return { address, openId, token, stop };
}

test.describe("signing in at an OpenID provider", { tag: "@full" }, () => {
  test.describe.configure({ mode: "default" });
  let setup: OidcSetup;

  test.beforeAll(async ({}, info) => {
    setup = await start(`${info.project.outputDir}/oidc-${info.workerIndex}-${process.pid}-${Date.now()}`);
  });
  test.afterAll(async () => setup?.stop());

  /** Signs in through the console's sign-in page and returns to `path`. */
  async function signIn(page: Page, path: string, person: string) {
    await page.goto(`${setup.address}${path}`);
    await page.getByRole("link", { name: "Sign in with Example Corp" }).click();
    await fillIn(page, person);
    await page.waitForURL(`${setup.address}${path}`);
  }

  /** Fills in the provider's sign-in form. */
  async function fillIn(page: Page, person: string) {
    await page.locator('input[name="login"]').fill(person);
    await page.locator('input[name="password"]').fill("any");
    await page.locator('button[type="submit"]').click();
  }

  async function waitUntilLive(page: Page) {
    await expect(liveStatus(page)).toBeVisible();
  }

  async function log(): Promise<{ action: string; text: string; actor: { means: string; issuer: string } }[]> {
    const response = await fetch(`${setup.address}/api/v1/audit?limit=1000`, {
      headers: { authorization: `Bearer ${setup.token}` },
      signal: AbortSignal.timeout(30_000),
    });
    return ((await response.json()) as { items: never[] }).items;
  }

  test("maps groups to roles with scripts off", async ({ browser }) => {
    for (const [person, word] of [["anna", "operator"], ["wim", "viewer"], ["eve", undefined]] as const) {
      const context = await browser.newContext({ javaScriptEnabled: false });
      const page = await context.newPage();
      await signIn(page, "/access", person);
      const you = page.getByRole("region", { name: "You" });
      await expect(you.getByText(person, { exact: true })).toBeVisible();
      await expect(you.getByText("OpenID Connect")).toBeVisible();
      const roles = you.getByText(/^(viewer|operator|admin|approver|auditor) on /);
      if (word === undefined) await expect(roles).toHaveCount(0);
      else await expect(roles).toHaveText([`${word} on all clusters`]);
      await context.close();
    }
    const signIns = (await log()).filter(({ action }) => action === "sign_in");
    expect(signIns.every(({ actor }) => actor.means === "oidc" && actor.issuer === setup.openId.issuer)).toBe(true);
  });

  test("signing out also signs out at the provider", async ({ page }) => {
    await signIn(page, "/", "anna");
    await signOut(page);
    await page.waitForURL((url) => url.origin === setup.openId.issuer);
    await page.locator('button[name="logout"]').click();
    await page.waitForURL((url) => url.origin === setup.address && url.pathname === "/sign-in");
    // The provider's session has ended too: it asks for the password again.
    await page.getByRole("link", { name: "Sign in with Example Corp" }).click();
    await expect(page.locator('input[name="password"]')).toBeVisible();
  });

  test("signing out at the provider ends the console's session", async ({ context, page }) => {
    await signIn(page, "/clusters/blue?from=here", "anna");
    await waitUntilLive(page);
    const before = (await log()).length;

    // In another tab. The console only gets the provider's back-channel request.
    const elsewhere = await context.newPage();
    await elsewhere.goto(`${setup.openId.issuer}/session/end`);
    await elsewhere.locator('button[name="logout"]').click();
    await elsewhere.waitForURL((url) => url.pathname === "/session/end/success");
    await elsewhere.close();

    const again = page.getByRole("link", { name: "Sign in again" });
    await expect(again).toBeVisible();
    await expect(page.getByText("Signed out").first()).toBeVisible();
    // The audit entry is written after the sessions have ended.
    const entry = await until("the audit entry", async () => {
      return (await log()).slice(before).find(({ action }) => action === "sign_out");
    });
    expect(entry.text).toBe("anna signed out at the OpenID provider. Sessions ended: 1.");
    expect(entry.actor).toMatchObject({ means: "oidc", issuer: setup.openId.issuer });

    // The provider asks for the password again, and returns to the same page.
    await again.click();
    await page.getByRole("link", { name: "Sign in with Example Corp" }).click();
    await fillIn(page, "anna");
    await waitUntilLive(page);
    expect(page.url()).toBe(`${setup.address}/clusters/blue?from=here`);
  });

  test("shows when the ID token expires and returns to the same page", async ({ browser }) => {
    // On a slow machine a short token may expire before the page has loaded: then try a longer one.
    for (const life of [8, 30, 90]) {
      const context = await browser.newContext();
      const page = await context.newPage();
      setup.openId.tokenLife = life;
      await page.goto(`${setup.address}/clusters/blue?from=here`);
      const signIn = page.getByRole("link", { name: "Sign in with Example Corp" });
      await signIn.click();
      await fillIn(page, "anna");
      const again = page.getByRole("link", { name: "Sign in again" });
      await expect(again.or(signIn).first()).toBeVisible({ timeout: 120_000 });
      // The short lifetime is for the first sign-in only.
      setup.openId.tokenLife = 3_600;
      if (await again.isVisible()) {
        await expect(page.getByText("Signed out").first()).toBeVisible();
        const there = page.url();
        expect(there).toBe(`${setup.address}/clusters/blue?from=here`);
        await again.click();
        // The provider's session still exists, so it does not ask for the password.
        await signIn.click();
        await waitUntilLive(page);
        expect(page.url()).toBe(there);
        await context.close();
        return;
      }
      await context.close();
    }
    throw new Error("no page loaded before its token expired");
  });

  test("accepts a new key of the provider", async ({ page }) => {
    await signIn(page, "/", "anna");
    await setup.openId.changeKeys();
    const other = await page.context().browser()!.newContext();
    const second = await other.newPage();
    // The console reloads the keys at most every ten seconds.
    await until("a sign-in with the new key", async () => {
      await second.goto(`${setup.address}/sign-in`);
      await second.getByRole("link", { name: "Sign in with Example Corp" }).click();
      const login = second.locator('input[name="login"]');
      const isConsole = (url: URL) => url.origin === setup.address;
      if (await Promise.race([login.waitFor().then(() => true), second.waitForURL(isConsole).then(() => false)])) {
        await login.fill("wim");
        await second.locator('input[name="password"]').fill("any");
        await second.locator('button[type="submit"]').click();
      }
      await second.waitForURL(isConsole);
      return new URL(second.url()).pathname === "/" ? true : undefined;
    }, { timeout: 120_000, every: 1_000 });
    await other.close();
    // The existing session continues.
    await page.reload();
    await waitUntilLive(page);
  });
});
