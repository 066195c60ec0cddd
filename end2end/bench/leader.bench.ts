// How long after its election a new leader is visible. The time of the election comes from polling the cluster every
// 10 ms, the page's time from an observer inside it; no time comes from the console.

import type { Page } from "@playwright/test";
import type { Demo, NodeView } from "../clusters/demo.ts";
import type { OpenBao } from "../clusters/openbao.ts";
import { until } from "../clusters/program.ts";
import { expect } from "../console/fixtures.ts";
import { ClusterPage, recordLeader, shownLeaders } from "../pages/cluster.ts";
import { test } from "./fixtures.ts";
import { INTERFACE, LIST_PEERS, RAFT_PAGE, RAFT_PAGE_LEADER, listPeers, listsAsLeader, signInToOpenBao } from "./openbao_interface.ts";
import { report, reportSamples } from "./report.ts";

/** `cargo xtask bench --runs N` changes it. */
const RUNS = Number(process.env.QUORATE_TEST_BENCH_RUNS ?? 30);
/** OpenBao's page reads the members here. */
const MEMBERS = "/v1/sys/storage/raft/configuration";
const ON_OPENBAO = "new leader of OpenBao visible after its election";

interface Election {
  /** Unix time in milliseconds, before the old leader was asked to step down. */
  asked: number;
  elected: number;
  leader: string;
}

/** Milliseconds from the election until the page showed the new leader. */
async function delayOnPage(page: Page, { asked, elected, leader }: Election): Promise<number> {
  const shown = await until(
    `${leader} shown`,
    async () => (await shownLeaders(page)).find((moment) => moment.at >= asked && moment.leader === leader)?.at,
    { every: 20 },
  );
  return Math.max(0, shown - elected);
}

/** Moves leadership to another voter. Under load a voter may lag: then the agent refuses, and the next voter is tried. */
async function moveLeadership(demo: Demo): Promise<Election> {
  for (let attempt = 0; attempt < 20; attempt += 1) {
    const leader = await demo.waitForLeader();
    const voters = ["node-1", "node-2", "node-3"].filter((id) => id !== leader.member);
    const asked = Date.now();
    let refused = false;
    demo.change(leader, { action: "transfer", member: voters[attempt % voters.length]! }).catch(() => (refused = true));
    const next: NodeView = await until(
      "another leader, or a refusal",
      async () => {
        const now = await demo.leader();
        return now !== undefined && now.member !== leader.member ? now : refused ? leader : undefined;
      },
      { every: 10 },
    );
    if (next !== leader) return { asked, elected: Date.now(), leader: next.member };
  }
  throw new Error("leadership was refused twenty times");
}

/** Makes the leader step down, and waits for the next one. */
async function stepDown(openbao: OpenBao): Promise<Election> {
  const old = await until("a leader", () => openbao.leader());
  const asked = Date.now();
  await openbao.stepDown();
  const another = async () => {
    const now = await openbao.leader();
    return now === old ? undefined : now;
  };
  const leader = await until("another leader", another, { every: 10 });
  return { asked, elected: Date.now(), leader };
}

test("new leader of a cluster that pushes", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const page = await signedIn(demo);
  await new ClusterPage(page).open(demo.address, "demo");
  await recordLeader(page);
  const delays: number[] = [];
  for (let run = 0; run < RUNS; run += 1) delays.push(await delayOnPage(page, await moveLeadership(demo)));
  reportSamples("new leader of a program with an agent visible after its election", delays);
});

test("new leader of OpenBao, with Quorate and on the command line", async ({ openbao, openbaoConsole, signedIn }, info) => {
  const page = await signedIn(openbaoConsole);
  await new ClusterPage(page).open(openbaoConsole.address, "bao");
  await recordLeader(page);
  const list = listPeers(openbao, info.outputPath());
  const [onPage, listed]: [number[], number[]] = [[], []];
  for (let run = 0; run < RUNS; run += 1) {
    const first = list.lines.length;
    const election = await stepDown(openbao);
    const isListed = (lines: string[]) => (lines.slice(first).some((line) => listsAsLeader(line, election.leader)) ? Date.now() : undefined);
    const [shown, printed] = await Promise.all([delayOnPage(page, election), list.until("the new leader", isListed)]);
    onPage.push(shown);
    listed.push(printed - election.elected);
  }
  await list.stop();
  reportSamples(ON_OPENBAO, onPage);
  reportSamples(ON_OPENBAO, listed, LIST_PEERS);
});

test("new leader of OpenBao in its own interface", async ({ browser, openbao }) => {
  const node = openbao.nodes.get("n1")!;
  const context = await signInToOpenBao(browser, node.api, openbao);
  const page = await context.newPage();
  await page.goto(`${node.api}${RAFT_PAGE}`);
  const row = page.locator(RAFT_PAGE_LEADER);
  const shows = async ({ leader }: Election) => {
    // During an election the page has no members.
    const text = await row.innerText({ timeout: 5_000 }).catch(() => "");
    return text.includes(openbao.nodes.get(leader)!.cluster) ? Date.now() : undefined;
  };
  const first = await stepDown(openbao);
  const updates = await until("the new leader", () => shows(first), { timeout: 15_000 }).then(() => true, () => false);
  report("an open page shows a new leader by itself", updates ? "yes" : "no, not within 15 s", "", INTERFACE);
  const delays: number[] = [];
  for (let run = 0; run < RUNS; run += 1) {
    const election = await stepDown(openbao);
    const reloaded = async () => {
      const members = page.waitForResponse((response) => response.url().endsWith(MEMBERS), { timeout: 10_000 }).catch(() => undefined);
      await page.reload();
      return (await members)?.ok() === true ? shows(election) : undefined;
    };
    delays.push((await until("the new leader", reloaded, { timeout: 60_000, every: 0 })) - election.elected);
  }
  reportSamples(ON_OPENBAO, delays, INTERFACE, "ms, with constant reloads");
  await context.close();
});

test("killed leader", async ({ ownDemo, signedIn }) => {
  // A long delay, so that the killed leader does not restart and win the election.
  const demo = await ownDemo(["--restart-after", "5s"]);
  const page = await signedIn(demo);
  const cluster = await new ClusterPage(page).open(demo.address, "demo");
  await recordLeader(page);
  const stale: number[] = [];
  const fresh: number[] = [];
  for (let run = 0; run < Math.min(RUNS, 10); run += 1) {
    const old = await demo.waitForLeader();
    await expect(cluster.leaderRow).toContainText(old.member);
    const asked = Date.now();
    demo.kill(old.member);
    const next = await demo.waitForLeader([old.member]);
    fresh.push(await delayOnPage(page, { asked, elected: Date.now(), leader: next.member }));
    const moments = await shownLeaders(page);
    stale.push(moments.find((moment) => moment.at >= asked && moment.leader !== old.member)!.at - asked);
    await expect(cluster.row(old.member).getByText("In sync")).toBeVisible({ timeout: 30_000 });
  }
  reportSamples("killed leader still shown as the leader", stale);
  reportSamples("new leader visible after its election, old one killed", fresh);
});
