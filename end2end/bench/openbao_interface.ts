// What people use without Quorate: OpenBao's own web interface, and its command line in a loop.

import { join } from "node:path";
import type { Browser, BrowserContext } from "@playwright/test";
import type { OpenBao } from "../clusters/openbao.ts";
import { Program } from "../clusters/program.ts";
import { tool } from "../clusters/tools.ts";

export const INTERFACE = "OpenBao's web interface";
export const LIST_PEERS = "`bao operator raft list-peers` every second";

/** The page that lists the members, and its row of the leader. */
export const RAFT_PAGE = "/ui/vault/storage/raft";
export const RAFT_PAGE_LEADER = "[data-raft-row]:has(.tag)";
/** Its button "Snapshots", and the menu that this opens. */
export const RAFT_PAGE_BUTTON = "button.toolbar-link";
export const RAFT_PAGE_MENU = 'nav[aria-label="snapshots actions"]';

/** Opens a browser context that is signed in to OpenBao's interface. */
export async function signInToOpenBao(browser: Browser, address: string, openbao: OpenBao): Promise<BrowserContext> {
  const context = await browser.newContext();
  const page = await context.newPage();
  await page.goto(`${address}/ui/vault/auth?with=token`);
  await page.locator("input[name=token]").fill(openbao.token);
  await page.getByRole("button", { name: "Sign In" }).click();
  await page.waitForURL((url) => !url.pathname.endsWith("/auth"));
  await page.close();
  return context;
}

/** Runs `list-peers` against one node, as an administrator would with `watch`. */
export function listPeers(openbao: OpenBao, folder: string): Program {
  const options = { env: openbao.variables("n1"), log: join(folder, "list-peers.log") };
  return new Program("sh", ["-c", 'while :; do "$0" operator raft list-peers; sleep 1; done', tool("bao")], options);
}

/** Whether this line of `list-peers` has the member as the leader. */
export function listsAsLeader(line: string, member: string): boolean {
  const [id, , state] = line.split(/\s+/);
  return id === member && state === "leader";
}
