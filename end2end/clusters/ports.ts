// Ports that are chosen before another program binds them. Each worker has its own range between 20000 and 29999,
// below those that the kernel assigns.

import { createServer } from "node:net";

const FIRST_PORT = 20_000;
const PORTS_PER_WORKER = 1_000;
const MAX_WORKERS = 10;

/** The offset in this worker's range. It only advances, so a port stays reserved while its program is down. */
let next = 0;

/** Reserves `count` adjacent ports on loopback and returns the first. */
export async function reservePorts(count: number): Promise<number> {
  const worker = Number(process.env.TEST_PARALLEL_INDEX ?? 0);
  if (worker >= MAX_WORKERS) throw new Error(`there are ports for at most ${MAX_WORKERS} workers`);
  for (let checked = 0; checked < PORTS_PER_WORKER; checked += count) {
    if (next + count > PORTS_PER_WORKER) next = 0;
    const first = FIRST_PORT + worker * PORTS_PER_WORKER + next;
    next += count;
    const areFree = await Promise.all(Array.from({ length: count }, (_, at) => isFree(first + at)));
    if (areFree.every(Boolean)) return first;
  }
  throw new Error(`worker ${worker} has no ${count} adjacent free ports`);
}

export function reservePort(): Promise<number> {
  return reservePorts(1);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
