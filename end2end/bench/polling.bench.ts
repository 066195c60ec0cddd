// How many clusters one instance can poll over HTTP. The number of stand-ins doubles until Quorate no longer keeps
// up. After that, each run is halfway between the largest number that worked and the smallest that did not.

import { OpenBaoStandIn } from "../clusters/openbao_stand_in.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import type { Rest } from "../console/quorate.ts";
import { ConsoleServer } from "../console/server.ts";
import { clusterNames } from "./clusters.ts";
import { growth, memory, observationSeconds, openFiles, openFilesLimit, pause, processorTime } from "./observe.ts";
import { percentile, report } from "./report.ts";

const RUNS = Number(process.env.QUORATE_TEST_BENCH_RUNS ?? 3);
const FIRST = 1_000;
/** Bounds the memory and the processes of the stand-ins. */
const MOST = 16_000;
/** The default. */
const INTERVAL_MS = 15_000;
/** Lists show the state of a cluster as old once its poll is this late. */
const OVERDUE_MS = 2_400;
/** Quorate polls every cluster twice a second for 20 seconds after the start. */
const START_SECONDS = 25;
/** Two polls of each cluster. */
const OBSERVE_SECONDS = 30;
/** Every second poll reads the details. With the default, so short an observation would miss those polls. */
const POLLING = `[polling]\ninterval = "${INTERVAL_MS}ms"\ndetails_interval = "20s"\n`;

async function countHealthy(rest: Rest): Promise<number> {
  let healthy = 0;
  for (let after = ""; ; ) {
    const { items, next } = await rest.get(`/clusters?limit=1000${after}`);
    healthy += items.filter(({ verdict }: { verdict: string }) => verdict === "ok").length;
    if (!next) return healthy;
    after = `&after=${next}`;
  }
}

/** Reports the figures, and returns the limits that were reached. */
async function observe(server: ConsoleServer, standIn: OpenBaoStandIn, count: number): Promise<string[]> {
  const figure = (name: string, value: number, unit = "") => report(name, value, unit, `${count} stand-ins`);
  const rest = server.rest("viewer");
  const allowedFiles = openFilesLimit(server.pid);
  let mostFiles = 0;
  for (let second = 0; second < START_SECONDS; second += 1) {
    mostFiles = Math.max(mostFiles, openFiles(server.pid));
    await pause(1);
  }
  await standIn.takePolls();
  const ofStandIns = () => standIn.pids.reduce((sum, pid) => sum + processorTime(pid), 0);
  const used = await growth({ quorate: () => processorTime(server.pid), standIns: ofStandIns }, OBSERVE_SECONDS);
  const polls = await standIn.takePolls();
  const delays = polls.map(({ longestGapMs }) => Math.max(0, longestGapMs - INTERVAL_MS));
  const files = openFiles(server.pid);
  mostFiles = Math.max(mostFiles, files);
  figure("polls a second", polls.reduce((sum, each) => sum + each.count, 0) / observationSeconds(OBSERVE_SECONDS));
  figure("longest delay of a cluster's polls, median", percentile(delays, 0.5), "ms");
  figure("longest delay of any poll", percentile(delays, 1), "ms");
  figure("processor time of Quorate", used.quorate * 100, "% of a core");
  figure("processor time of the stand-ins", used.standIns * 100, "% of a core");
  figure("memory of Quorate", memory(server.pid), "MB");
  figure("open files", files);
  figure("open files, at most", mostFiles, `of ${allowedFiles.toLocaleString("en")}`);

  const reached: string[] = [];
  if (mostFiles >= 0.99 * allowedFiles) reached.push("open files");
  if (percentile(delays, 1) > OVERDUE_MS) reached.push("overdue polls");
  // Last, because a list causes polls.
  const healthy = await countHealthy(rest).catch((error) => void reached.push(`no list of clusters (${error})`));
  if (healthy !== undefined && healthy < count) reached.push(`${count - healthy} clusters not shown as healthy`);
  return reached;
}

async function run(folder: string, count: number): Promise<string[]> {
  const standIn = await OpenBaoStandIn.start(folder, count);
  let server: ConsoleServer | undefined;
  try {
    server = await ConsoleServer.start(folder, `${POLLING}\n${standIn.tables(clusterNames(count))}`);
    return await observe(server, standIn, count);
  } catch (error) {
    if (server !== undefined) throw error;
    return [`no start (${error})`];
  } finally {
    await server?.stop();
    await standIn.stop();
  }
}

test("clusters that one instance polls over HTTP", async ({}, info) => {
  test.setTimeout(RUNS * (150 + observationSeconds(OBSERVE_SECONDS)) * 1_000);
  let worked = 0;
  let failed: number | undefined;
  for (let number = 0; number < RUNS && worked < MOST; number += 1) {
    const count = failed === undefined ? Math.max(FIRST, 2 * worked) : Math.ceil((worked + failed) / 2);
    const reached = await run(folderOf(info.outputPath(), `run-${number}`), count);
    report("limits reached", reached.join("; ") || "none", "", `${count} stand-ins`);
    if (reached.length === 0) worked = count;
    else failed = count;
  }
  expect(worked, `no run has worked; the logs are in ${info.outputPath()}`).toBeGreaterThan(0);
});
