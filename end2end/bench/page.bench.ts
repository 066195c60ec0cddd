// Opening the page of a cluster, signed in and with an empty cache: bytes, requests, when the leader is visible, and
// when a button works. Next to OpenBao's own page and to a static copy of ours, on a fast and on a slow link.

import type { Browser, BrowserContext, Page } from "@playwright/test";
import { folderOf } from "../console/fixtures.ts";
import { Proxy } from "../console/proxy.ts";
import { ConsoleServer } from "../console/server.ts";
import { LEADER } from "../pages/cluster.ts";
import { test } from "./fixtures.ts";
import { Link, type Speed } from "./link.ts";
import { pause } from "./observe.ts";
import { INTERFACE, RAFT_PAGE, RAFT_PAGE_BUTTON, RAFT_PAGE_LEADER, RAFT_PAGE_MENU, signInToOpenBao } from "./openbao_interface.ts";
import { percentile, report } from "./report.ts";
import { serveStaticCopy } from "./static_copy.ts";

/** Short times vary more. */
const LINKS: { name: string; speed?: Speed; runs: number }[] = [
  { name: "fast link", runs: 15 },
  { name: "2 Mbit/s, 150 ms", speed: { bitsPerSecond: 2_000_000, roundTripMs: 150 }, runs: 5 },
];
/** What the page loads in this time after the leader is visible counts, too. */
const SETTLE_SECONDS = 3;
const PATH = "/clusters/bao";

/** The browser reaches each page in the same way: the link slows down, and the proxy counts. */
interface Route {
  link: Link;
  proxy: Proxy;
}

interface Subject extends Route {
  name: string;
  path: string;
  signedIn: BrowserContext;
  /** Selectors: the mark of the leader, a button, and what that button opens. */
  marks: { leader: string; button?: string; opened?: string };
}

type Mark = keyof Subject["marks"];
type Times = Partial<Record<Mark, number>>;

async function newRoute(): Promise<Route> {
  const proxy = await Proxy.listen("");
  return { proxy, link: await Link.to(proxy.address) };
}

/** Opens the page in a new browser context, which records the first frame that shows each mark. */
async function open(browser: Browser, subject: Subject): Promise<Page> {
  const context = await browser.newContext({ storageState: await subject.signedIn.storageState() });
  const page = await context.newPage();
  await page.addInitScript((marks) => {
    const times: Record<string, number> = {};
    Object.assign(window, { times });
    const check = () => {
      for (const [name, selector] of Object.entries(marks)) {
        if (!(name in times) && document.querySelector(selector)?.getClientRects().length) times[name] = performance.now();
      }
      requestAnimationFrame(check);
    };
    requestAnimationFrame(check);
  }, subject.marks);
  await page.goto(`${subject.link.address}${subject.path}`, { waitUntil: "commit" });
  return page;
}

/** Milliseconds from the start of the navigation. */
async function timeOf(page: Page, mark: Mark): Promise<number> {
  const time = await page.waitForFunction((mark) => (window as { times?: Times }).times?.[mark], mark, { timeout: 60_000 });
  return (await time.jsonValue())!;
}

/** Clicks the button once, as soon as it is visible. If that click is lost, the measurement fails. */
async function visit(browser: Browser, subject: Subject): Promise<Times> {
  const page = await open(browser, subject);
  const times: Times = { leader: await timeOf(page, "leader") };
  if (subject.marks.button !== undefined) {
    await timeOf(page, "button");
    await page.locator(subject.marks.button).first().click();
    times.opened = await timeOf(page, "opened");
  }
  await page.context().close();
  return times;
}

async function reportTraffic(browser: Browser, subject: Subject) {
  const { proxy, name } = subject;
  const [bytes, requests] = [proxy.bytesSent, proxy.requests.length];
  const page = await open(browser, subject);
  await timeOf(page, "leader");
  await pause(SETTLE_SECONDS);
  report("open a cluster's page: transferred", (proxy.bytesSent - bytes) / 1_000, "kB", name);
  report("open a cluster's page: requests", proxy.requests.length - requests, "", name);
  await page.context().close();
}

/** Reports the median of each subject, and the first subject's as a multiple of each other one. */
function reportTimes(figure: string, mark: Mark, visits: Map<Subject, Times[]>) {
  let own: number | undefined;
  for (const [{ name }, all] of visits) {
    const samples = all.flatMap((times) => times[mark] ?? []);
    if (samples.length === 0) continue;
    const median = percentile(samples, 0.5);
    report(`${figure} after`, median, "ms", name);
    if (own === undefined) own = median;
    else report(`${figure}, Quorate's time divided by this one`, own / median, "", name);
  }
}

test("opening the page of an OpenBao cluster", async ({ browser, openbao, signedIn }, info) => {
  const [own, theirs, copied] = [await newRoute(), await newRoute(), await newRoute()];
  const stopped: { stop(): Promise<void> }[] = [own, theirs, copied].flatMap(({ link, proxy }) => [link, proxy]);
  try {
    const server = await ConsoleServer.start(folderOf(info.outputPath(), "console"), openbao.table("bao"), own.link.address);
    stopped.push(server);
    own.proxy.forward(server.address, { strip: false });
    const page = await signedIn({ address: own.link.address, link: server.newLink("ada", "admin") });
    await page.goto(`${own.link.address}${PATH}`);
    await page.locator(LEADER).waitFor();
    await page.close();
    const session = page.context();

    const copy = await serveStaticCopy(session, `${own.link.address}${PATH}`);
    stopped.push(copy);
    copied.proxy.forward(copy.address, { strip: false });

    theirs.proxy.forward(openbao.nodes.get("n1")!.api, { strip: false });
    const theirSession = await signInToOpenBao(browser, theirs.link.address, openbao);

    const ownMarks = { leader: LEADER, button: "#act-snapshot", opened: "dialog[open] .dialog-body" };
    const theirMarks = { leader: RAFT_PAGE_LEADER, button: RAFT_PAGE_BUTTON, opened: RAFT_PAGE_MENU };
    const subjects: Subject[] = [
      { ...own, name: "Quorate", path: PATH, signedIn: session, marks: ownMarks },
      { ...theirs, name: INTERFACE, path: RAFT_PAGE, signedIn: theirSession, marks: theirMarks },
      { ...copied, name: "Quorate's HTML as a static file", path: PATH, signedIn: session, marks: { leader: LEADER } },
    ];
    for (const subject of subjects) await reportTraffic(browser, subject);
    for (const { name, speed, runs } of LINKS) {
      for (const { link } of subjects) link.limit(speed);
      const visits = new Map(subjects.map((subject) => [subject, [] as Times[]]));
      // In turns, so that other load on the machine affects all alike.
      for (let run = 0; run < runs; run += 1) {
        for (const [subject, all] of visits) all.push(await visit(browser, subject));
      }
      reportTimes(`${name}: leader visible`, "leader", visits);
      reportTimes(`${name}: a button works`, "opened", visits);
    }
    await theirSession.close();
  } finally {
    for (const part of stopped) await part.stop();
  }
});
