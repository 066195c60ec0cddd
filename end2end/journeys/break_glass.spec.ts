// Break-glass access through the emergency socket and a tunnel: the console works as usual, changes work,
// all users see that the access is open, and the audit log records it.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Tunnel } from "../clusters/tunnel.ts";
import { expect, useLink, test as base } from "../console/fixtures.ts";
import { checkAccessibility } from "../console/accessibility.ts";
import { run } from "../console/quorate.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PAGES } from "../pages/all.ts";
import { liveStatus, signOut } from "../pages/frame.ts";

const REASON = "the provider is away";

const test = base.extend<{ socket: string; tunnel: Tunnel }>({
  // The path of a socket must be short, and no other user may write to its folder.
  socket: async ({}, use) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-"));
    await use(join(folder, "break-glass.sock"));
    rmSync(folder, { recursive: true, force: true });
  },
  tunnel: async ({ socket }, use) => {
    const tunnel = await Tunnel.to(socket);
    await use(tunnel);
    await tunnel.stop();
  },
});

test("break-glass access works and is visible to everyone", { tag: "@full" }, async ({ demo, socket, tunnel, ownConsole, signedIn, context, browserErrors }) => {
  test.setTimeout(240_000);
  const console = await ownConsole(`[identity.break_glass]
socket = ${JSON.stringify(socket)}

[[clusters]]
name = "demo"
kind = "agent"
seeds = ${JSON.stringify([...demo.nodes.values()].filter(({ spare }) => !spare).map(({ address }) => address))}
token_file = ${JSON.stringify(demo.tokenFile)}`);
  const everybody = await signedIn(console);
  const banner = (page: typeof everybody) => page.getByRole("alert").filter({ hasText: "Emergency access is open" });
  await expect(liveStatus(everybody)).toBeVisible();
  await expect(banner(everybody)).toHaveCount(0);

  const page = await context.newPage();
  await test.step("the link is required and works once", async () => {
    browserErrors.expect(/status of 401/);
    expect((await page.goto(`${tunnel.address}/`))?.status()).toBe(401);
    const [printed] = run("break-glass", "--config", console.config, "--reason", REASON).filter((line) => line.includes("/sign-in/"));
    const link = printed!.replace(/^http:\/\/localhost/, tunnel.address);
    expect((await page.goto(link))?.status()).toBe(200);
    await page.getByRole("button", { name: "Sign in as administrator" }).click();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText("Fleet");
    expect((await useLink(context, link)).status()).toBe(401);
  });

  await test.step("every page shows it to all users", async () => {
    await expect(banner(everybody)).toContainText(REASON, { timeout: 60_000 });
    for (const [viewer, address] of [[page, tunnel.address], [everybody, console.address]] as const) {
      for (const [path] of PAGES) {
        await viewer.goto(`${address}${path}`);
        await expect(banner(viewer), `${address}${path}`).toContainText(REASON);
      }
    }
  });

  const cluster = await new ClusterPage(page).open(tunnel.address, "demo");
  await checkAccessibility(page, "break-glass");
  const { intent } = await test.step("a change works", () => cluster.change("Take snapshot"));

  await test.step("the audit log shows the access method", async () => {
    await everybody.goto(`${console.address}/audit/${intent}`);
    await expect(everybody.getByRole("main")).toContainText("Emergency access (local socket)");
  });

  await test.step("signing out closes it, and Issues still lists it", async () => {
    await signOut(page);
    await expect(banner(everybody)).toHaveCount(0, { timeout: 60_000 });
    await everybody.goto(`${console.address}/issues`);
    await expect(everybody.getByRole("main")).toContainText("Emergency access was used");
  });
});
