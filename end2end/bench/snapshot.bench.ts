// A snapshot of 2 GB from a real cluster into real object storage: by Quorate, and with standard tools that
// do the same steps.

import { execFile, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { promisify } from "node:util";
import { Etcd } from "../clusters/etcd.ts";
import { ObjectStorage } from "../clusters/object_storage.ts";
import { until } from "../clusters/program.ts";
import { tool } from "../clusters/tools.ts";
import { folderOf } from "../console/fixtures.ts";
import { ConsoleServer } from "../console/server.ts";
import { untilAllAreHealthy } from "./clusters.ts";
import { test } from "./fixtures.ts";
import { memory } from "./observe.ts";
import { report } from "./report.ts";

const BYTES = 2e9;
/** Below the largest entry of both backends. */
const VALUE_BYTES = 500_000;
const WRITERS = 4;
const TIMEOUT_MS = 900_000;
const STANDARD_TOOLS = "standard tools";

interface Subject {
  name: string;
  /** Its table in Quorate's configuration. */
  table: string;
  /** Shell commands that save the file `snapshot` and verify it, and their environment. */
  commands: string;
  variables: Record<string, string>;
  /** Stores a value; false if the cluster refuses it now. */
  write: (key: string, value: string) => Promise<boolean>;
}

/** Writes random values, so that compression gains nothing. */
async function fill({ write }: Subject) {
  let next = 0;
  const writer = async () => {
    while (next * VALUE_BYTES < BYTES) {
      const [key, value] = [`value-${next++}`, randomBytes(VALUE_BYTES * 0.75).toString("base64")];
      await until("the cluster stores a value", async () => (await write(key, value)) || undefined, { timeout: 120_000 });
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
}

/** Seconds to save, verify, encrypt, upload, and read back. */
async function withStandardTools(subject: Subject, storage: ObjectStorage, recipient: string, folder: string): Promise<number> {
  const script = `${subject.commands}
    openssl dgst -sha256 snapshot
    age --recipient ${recipient} snapshot | tee snapshot.age | openssl dgst -sha256 > sent
    rclone copyto --s3-disable-checksum --s3-no-check-bucket snapshot.age "$BUCKET/snapshot.age"
    rclone cat "$BUCKET/snapshot.age" | openssl dgst -sha256 | cmp - sent`;
  const env = { PATH: process.env.PATH, HOME: folder, ...subject.variables, ...storage.rcloneVariables };
  const began = performance.now();
  await promisify(execFile)("bash", ["-e", "-o", "pipefail", "-c", script], { cwd: folder, env, timeout: TIMEOUT_MS });
  return (performance.now() - began) / 1_000;
}

async function withQuorate(server: ConsoleServer) {
  const rest = server.rest("operator");
  await untilAllAreHealthy(rest, 1);
  const idle = memory(server.pid);
  let peak = idle;
  const began = performance.now();
  await rest.post("/schedules/yearly/run", { reason: "Measurement" });
  const hasEnded = async () => {
    peak = Math.max(peak, memory(server.pid));
    const [change] = (await rest.get("/changes")).items;
    return change?.ended_at ? change : undefined;
  };
  const change = await until("the snapshot has ended", hasEnded, { timeout: TIMEOUT_MS, every: 250 });
  const seconds = (performance.now() - began) / 1_000;
  const [snapshot] = (await rest.get("/snapshots")).items;
  if (snapshot?.copies[0].state !== "stored") throw new Error(`no snapshot was stored: ${JSON.stringify(change)}`);
  return { seconds, megabytes: peak - idle, bytes: snapshot.bytes };
}

async function measure(subject: Subject, folder: string) {
  await fill(subject);
  const identity = execFileSync("age-keygen", { encoding: "utf8", stdio: "pipe" });
  const recipient = /age1\w+/.exec(identity)![0];
  const storage = await ObjectStorage.start(folderOf(folder, "storage"));
  const schedule = `[[snapshots.schedules]]\nname = "yearly"\nclusters = ["*"]\ncron = "0 0 1 1 *"\nstorage = ["backups"]\nencrypt_to = ["${recipient}"]`;
  const server = await ConsoleServer.start(folderOf(folder, "console"), [subject.table, storage.table("backups"), schedule].join("\n"));
  try {
    // Neither measurement should wait for the disk to write the data of what came before.
    execFileSync("sync");
    const standard = await withStandardTools(subject, storage, recipient, folderOf(folder, "tools"));
    execFileSync("sync");
    const { seconds, megabytes, bytes } = await withQuorate(server);
    const snapshot = `snapshot of ${subject.name}, ${(bytes / 1e9).toFixed(1)} GB`;
    report(`${snapshot}: time`, seconds, "s");
    report(`${snapshot}: time`, standard, "s", STANDARD_TOOLS);
    report(`${snapshot}: memory above the usual`, megabytes, "MB");
  } finally {
    await server.stop();
    await storage.stop();
  }
}

test.setTimeout(3 * TIMEOUT_MS);

// The clusters, the files and the storage have about 20 GB.
test.afterEach(({}, info) => {
  if (info.status === "passed") rmSync(info.outputPath(), { recursive: true, force: true });
});

test("snapshot of etcd", async ({}, info) => {
  const etcd = await Etcd.start(info.outputPath("etcd"), [`--quota-backend-bytes=${4 * BYTES}`]);
  try {
    await measure(
      {
        name: "etcd",
        table: `[[clusters]]\nname = "etcd"\nkind = "etcd"\nseeds = ["${etcd.seed}"]`,
        commands: `${tool("etcdctl")} snapshot save snapshot; ${tool("etcdutl")} snapshot status snapshot`,
        variables: { ETCDCTL_ENDPOINTS: etcd.seed },
        write: (key, value) => etcd.put(key, value),
      },
      info.outputPath(),
    );
  } finally {
    await etcd.stop();
  }
});

test("snapshot of OpenBao", async ({ openbao }, info) => {
  const leader = await until("a leader", () => openbao.leader());
  await measure(
    {
      name: "OpenBao",
      table: openbao.table("bao"),
      commands: `${tool("bao")} operator raft snapshot save snapshot; tar -xzOf snapshot state.bin | openssl dgst -sha256`,
      variables: { ...openbao.variables(leader), BAO_CLIENT_TIMEOUT: `${TIMEOUT_MS}ms` },
      write: async (key, value) => (await openbao.call(leader, "POST", `cubbyhole/${key}`, { value }, 30_000)) !== undefined,
    },
    info.outputPath(),
  );
});
