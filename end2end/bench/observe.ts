// Observes counters for a while: processor time, bytes, lines.

import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";

/** `cargo xtask bench --seconds N` changes how long each observation takes. */
export function observationSeconds(standard: number): number {
  return Number(process.env.QUORATE_TEST_BENCH_SECONDS ?? standard);
}

export const pause = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));

/** After the start and after each change, Quorate polls a cluster often for 20 seconds. */
export const settle = () => pause(30);

/** How much each counter grows per second, in a minute unless `seconds` are given. */
export async function growth<Name extends string>(counters: Record<Name, () => number>, seconds = 60): Promise<Record<Name, number>> {
  const names = Object.keys(counters) as Name[];
  const began = performance.now();
  const before = names.map((name) => counters[name]());
  await pause(observationSeconds(seconds));
  const elapsed = (performance.now() - began) / 1_000;
  const rates = names.map((name, at) => [name, (counters[name]() - before[at]!) / elapsed]);
  return Object.fromEntries(rates) as Record<Name, number>;
}

/** The proportional set size (PSS) of a process in megabytes. */
export function memory(pid: number): number {
  const found = /^Pss:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"));
  return (Number(found![1]) * 1_024) / 1e6;
}

/** The most memory that a process has had (its peak resident set size), in megabytes. */
export function peakMemory(pid: number): number {
  const found = /^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  return (Number(found![1]) * 1_024) / 1e6;
}

export function openFiles(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).length;
}

/** The processor time of a process and of its finished children, in seconds. */
export function processorTime(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  return ticks / TICKS_PER_SECOND;
}

const TICKS_PER_SECOND = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
