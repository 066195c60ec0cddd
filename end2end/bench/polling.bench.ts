// What fleets of several sizes cost in one core, with TLS and the default intervals. Then every fifth cluster of the
// largest goes silent, while a real etcd cluster next to them is changed.

import { execFileSync } from "node:child_process";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { cpus } from "node:os";
import { text } from "node:stream/consumers";
import { Etcd } from "../clusters/etcd.ts";
import { OpenBaoStandIn } from "../clusters/openbao_stand_in.ts";
import { until } from "../clusters/program.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import type { Rest } from "../console/quorate.ts";
import { ConsoleServer } from "../console/server.ts";
import { clusterNames } from "./clusters.ts";
import { growth, memory, observationSeconds, openFiles, pause, peakMemory, processorTime, settle } from "./observe.ts";
import { percentile, report } from "./report.ts";

const COUNTS = (process.env.QUORATE_TEST_BENCH_CLUSTERS ?? "500,1500,5000").split(",").map(Number);
const LIMITS = ["taskset", "--cpu-list", "0", "prlimit", "--nofile=20000"];
/** The default. */
const INTERVAL_MS = 15_000;
/** Includes a reading of the details, which is due once a minute. */
const OBSERVE_SECONDS = 75;
const REAL = "real";

/** A webhook that keeps its requests. */
class Receiver {
  requests: { at: number; bytes: number; issues: any[] }[] = [];
  private readonly server = createServer(async (request, response) => {
    const body = await text(request);
    this.requests.push({ at: performance.now(), bytes: body.length, issues: JSON.parse(body).issues });
    response.end();
  });

  /** Returns the table for Quorate's configuration. */
  async start(): Promise<string> {
    await new Promise<void>((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    return `[[notify]]\nname = "hook"\nto = "webhook"\nurl = "http://127.0.0.1:${(this.server.address() as AddressInfo).port}/"\n`;
  }

  /** The stand-ins with a reported issue, each with the time of its first report. */
  reported(): Map<string, number> {
    const first = new Map<string, number>();
    for (const { at, issues } of this.requests) {
      const clusters = issues.flatMap((issue) => issue.host?.members.map((member: any) => member.cluster) ?? [issue.cluster]);
      for (const cluster of clusters) if (cluster !== REAL && !first.has(cluster)) first.set(cluster, at);
    }
    return first;
  }

  stop() {
    this.server.close().closeAllConnections();
  }
}

/** The names of the clusters that Quorate shows as healthy. */
async function healthy(rest: Rest): Promise<Set<string>> {
  const names = new Set<string>();
  for (let after = ""; ; ) {
    const { items, next } = await rest.get(`/clusters?limit=1000${after}`);
    for (const { name, verdict } of items) if (verdict === "ok" && name !== REAL) names.add(name);
    if (!next) return names;
    after = `&after=${next}`;
  }
}

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1_000;
}

class Fleet {
  readonly names: string[];
  private readonly rest: Rest;
  private mostFiles = 0;

  constructor(count: number, private readonly server: ConsoleServer, private readonly standIn: OpenBaoStandIn, private readonly receiver: Receiver) {
    this.names = clusterNames(count);
    this.rest = server.rest("admin");
  }

  figure(name: string, value: number, unit = "") {
    report(name, value, unit, `${this.names.length.toLocaleString("en")} clusters`);
  }

  countFiles() {
    this.mostFiles = Math.max(this.mostFiles, openFiles(this.server.pid));
  }

  async untilAllAreHealthy(when: string) {
    const areHealthy = async () => (await healthy(this.rest).catch(() => undefined))?.size === this.names.length || undefined;
    this.figure(`${when}: all are healthy after`, await seconds(() => until("healthy clusters", areHealthy, { timeout: 240_000, every: 3_000 })), "s");
  }

  /** Reports the cost, and how late the polls of the clusters are that `responds` selects. */
  async observe(when: string, responds = (_number: number) => true) {
    const { server, standIn } = this;
    await standIn.takePolls();
    const ofStandIns = () => standIn.pids.reduce((sum, pid) => sum + processorTime(pid), 0);
    const used = await growth({ quorate: () => processorTime(server.pid), standIns: ofStandIns }, OBSERVE_SECONDS);
    const polls = (await standIn.takePolls()).filter((_, number) => responds(number));
    const rate = (counts: number[]) => counts.reduce((sum, count) => sum + count, 0) / observationSeconds(OBSERVE_SECONDS);
    this.figure(`${when}: polls a second`, rate(polls.map(({ count }) => count)));
    this.figure(`${when}: TLS handshakes a second`, rate(polls.map(({ handshakes }) => handshakes)));
    this.figure(`${when}: longest delay of a poll`, percentile(polls.map(({ longestGapMs }) => Math.max(0, longestGapMs - INTERVAL_MS)), 1), "ms");
    this.figure(`${when}: processor time`, used.quorate * 100, "% of a core");
    this.figure(`${when}: processor time of the stand-ins`, used.standIns * 100, "% of a core");
    this.figure(`${when}: memory`, memory(server.pid), "MB");
    this.figure(`${when}: open files`, openFiles(server.pid));
  }

  /** Judges the result by etcd's own status. */
  async transferLeadership(etcd: Etcd) {
    const leader = await etcd.leader();
    const { id: member, name } = (await etcd.members()).find((other) => other.name !== leader)!;
    const { fingerprint } = await this.rest.post(`/clusters/${REAL}/preview`, { action: "transfer", member });
    const { id } = await this.rest.post(`/clusters/${REAL}/changes`, { action: "transfer", member, fingerprint, reason: "Measurement" });
    const ended = await until("the end of the change", async () => {
      const { state } = await this.rest.get(`/changes/${id}`);
      return ["queued", "running"].includes(state) ? undefined : state;
    });
    expect([ended, await etcd.leader()]).toEqual(["succeeded", name]);
  }

  async observeOutage(etcd: Etcd) {
    const when = "a fifth is silent";
    const silent = new Set(this.names.filter((_, number) => OpenBaoStandIn.isInFifth(number)));
    this.figure("calm: a change of a real cluster takes", await seconds(() => this.transferLeadership(etcd)), "s");
    this.receiver.requests = [];
    const began = performance.now();
    const reconnect = this.standIn.cutOffFifth();
    try {
      const change = pause(20).then(() => seconds(() => this.transferLeadership(etcd)));
      const [changed] = await Promise.all([change, this.observe(when, (number) => !OpenBaoStandIn.isInFifth(number))]);
      this.figure(`${when}: a change of a real cluster takes`, changed, "s");
      const shown = await healthy(this.rest);
      this.figure(`${when}: clusters shown wrongly`, this.names.filter((name) => shown.has(name) === silent.has(name)).length);
      const reported = this.receiver.reported();
      const { requests } = this.receiver;
      this.figure(`${when}: clusters notified wrongly, or not at all`, this.names.filter((name) => reported.has(name) !== silent.has(name)).length);
      this.figure(`${when}: the last is notified after`, (Math.max(began, ...reported.values()) - began) / 1_000, "s");
      this.figure(`${when}: requests to a webhook`, requests.length);
      this.figure(`${when}: the largest of them`, Math.max(0, ...requests.map(({ bytes }) => bytes)) / 1_000, "kB");
    } finally {
      reconnect();
    }
    await this.untilAllAreHealthy("end of the outage");
    const others = [...this.receiver.reported().keys()].filter((name) => !silent.has(name));
    this.figure("end of the outage: other clusters with a false alarm", others.length);
  }

  reportPeaks() {
    this.figure("memory, at most", peakMemory(this.server.pid), "MB");
    this.figure("open files, at most", this.mostFiles);
  }
}

for (const count of COUNTS) {
  test(`${count} clusters in one core`, async ({}, info) => {
    test.setTimeout((600 + 2 * observationSeconds(OBSERVE_SECONDS)) * 1_000);
    // Everything else gets the other cores.
    execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", `1-${cpus().length - 1}`, String(process.pid)]);
    const folder = folderOf(info.outputPath(), "fleet");
    const receiver = new Receiver();
    const stops: (() => unknown)[] = [() => receiver.stop()];
    try {
      const etcd = await Etcd.start(folderOf(folder, "etcd"));
      stops.push(() => etcd.stop());
      const standIn = await OpenBaoStandIn.start(folder, count);
      stops.push(() => standIn.stop());
      const tables = [await receiver.start(), etcd.table(REAL), standIn.tables(clusterNames(count))];
      const server = await ConsoleServer.start(folder, tables.join("\n\n"), undefined, LIMITS);
      stops.push(() => server.stop());
      const fleet = new Fleet(count, server, standIn, receiver);
      const counting = setInterval(() => fleet.countFiles(), 1_000);
      stops.push(() => clearInterval(counting));

      await fleet.untilAllAreHealthy("start");
      await settle();
      await fleet.observe("calm");
      fleet.figure("calm: clusters with a false alarm since the start", receiver.reported().size);
      if (count === Math.max(...COUNTS)) await fleet.observeOutage(etcd);
      fleet.reportPeaks();
    } finally {
      for (const stop of stops.reverse()) await stop();
    }
  });
}
