// 500 clusters: the fleet page in a browser, then 50 more event streams of the same page. And the list of
// 10,000 groups.

import type { Page } from "@playwright/test";
import { GroupHosts } from "../clusters/group_hosts.ts";
import { OpenBaoStandIn } from "../clusters/openbao_stand_in.ts";
import { until } from "../clusters/program.ts";
import { folderOf } from "../console/fixtures.ts";
import type { Rest } from "../console/quorate.ts";
import { liveStatus } from "../pages/frame.ts";
import { clusterNames, simulatedClusters, untilAllAreHealthy } from "./clusters.ts";
import { test, type CountedConsole } from "./fixtures.ts";
import { growth, memory, pause, processorTime, settle } from "./observe.ts";
import { report } from "./report.ts";
import { Viewers } from "./viewers.ts";

const CLUSTERS = 500;
const GROUPS = 10_000;
const VIEWERS = 50;

/** Records the tasks that block the page for more than 50 ms; browsers do not report shorter ones. */
async function recordLongTasks(page: Page) {
  await page.addInitScript(() => {
    const longTasks: number[] = [];
    Object.assign(window, { longTasks });
    const observer = new PerformanceObserver((list) => longTasks.push(...list.getEntries().map((task) => task.duration)));
    observer.observe({ type: "longtask" });
  });
}

/** The longest task since the last call. */
async function longestTask(page: Page): Promise<number | string> {
  const tasks = await page.evaluate(() => (window as unknown as { longTasks: number[] }).longTasks.splice(0));
  return tasks.length === 0 ? "below 50" : Math.max(...tasks);
}

async function scrollToEnd(page: Page) {
  const hasAllRows = async () => {
    await page.mouse.wheel(0, 1_500);
    return (await page.evaluate(() => document.querySelectorAll("[data-cluster]").length)) === CLUSTERS || undefined;
  };
  await until("the last row", hasAllRows, { every: 100 });
}

/** The issues that have started in all clusters. */
async function alarms(rest: Rest): Promise<number> {
  const items: { cluster: string | null; tone: string }[] = [];
  for (const name of clusterNames(CLUSTERS)) items.push(...(await rest.get(`/activity?cluster=${name}&kind=issue`)).items);
  return items.filter(({ cluster, tone }) => cluster !== null && tone !== "ok").length;
}

async function measure(kind: string, served: CountedConsole, page: Page) {
  const fleet = `${CLUSTERS} ${kind}, fleet page open`;
  const { server, proxy } = served;
  const rest = server.rest("viewer");
  await untilAllAreHealthy(rest, CLUSTERS);
  await recordLongTasks(page);
  await page.goto(served.address);
  await liveStatus(page).waitFor();
  await settle();
  report(`${fleet}: longest browser task while it loads`, await longestTask(page), "ms");
  const one = await growth({ processor: () => processorTime(server.pid), bytes: () => proxy.bytesSent });
  await scrollToEnd(page);
  report(`${fleet}: longest browser task afterwards, also while scrolling`, await longestTask(page), "ms");
  report(`${fleet}: processor time of the console`, one.processor * 100, "% of a core");
  report(`${fleet}: received by the page`, one.bytes / 1_000, "kB/s");
  report(`${fleet}: memory of the console`, memory(server.pid), "MB");

  const viewers = await Viewers.watch(served, VIEWERS);
  await settle();
  const many = await growth({ processor: () => processorTime(server.pid) });
  report(`${fleet} ${VIEWERS + 1} times: processor time of the console`, many.processor * 100, "% of a core");
  report(`${fleet} ${VIEWERS + 1} times: memory of the console`, memory(server.pid), "MB");
  viewers.stop();
  report(`${fleet}: false alarms since the start`, await alarms(rest));
}

test("500 simulated clusters", async ({ countedConsole, signedIn }) => {
  const served = await countedConsole(simulatedClusters(CLUSTERS));
  await measure("simulated clusters", served, await signedIn(served));
});

test("500 stand-ins for OpenBao clusters", async ({ countedConsole, signedIn }, info) => {
  const standIn = await OpenBaoStandIn.start(folderOf(info.outputPath(), "stand-in"), CLUSTERS);
  const served = await countedConsole(standIn.tables(clusterNames(CLUSTERS)));
  await measure("stand-ins for OpenBao clusters, polled over TLS", served, await signedIn(served));
  await standIn.stop();
});

test("10,000 groups", async ({ countedConsole, signedIn }, info) => {
  const hosts = await GroupHosts.start(GROUPS);
  const served = await countedConsole(hosts.table("orders", folderOf(info.outputPath(), "hosts")));
  await untilAllAreHealthy(served.server.rest("viewer"), 1);
  const page = await signedIn(served);
  await recordLongTasks(page);
  await page.goto(`${served.address}/clusters/orders/groups`);
  await liveStatus(page).waitFor();
  await pause(3);
  const list = `${GROUPS.toLocaleString("en")} groups of a stand-in, list open`;
  report(`${list}: longest browser task while it loads`, await longestTask(page), "ms");
  for (let group = 0; group < 100; group += 1) {
    hosts.elect(group);
    await page.mouse.wheel(0, 50);
    await pause(0.1);
  }
  report(`${list}: longest browser task while it scrolls and leaders change`, await longestTask(page), "ms");
  hosts.stop();
});
