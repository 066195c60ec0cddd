// The clusters, people and changes in the pictures: real OpenBao and etcd on this machine, with made-up names.

import { spawnSync } from "node:child_process";
import { Etcd } from "../clusters/etcd.ts";
import { OpenBao } from "../clusters/openbao.ts";
import { until } from "../clusters/program.ts";
import { folderOf } from "../console/fixtures.ts";
import { Rest, quorate, run } from "../console/quorate.ts";
import { ConsoleServer } from "../console/server.ts";

const CLUSTERS = ["vault-eu", "k8s-prod", "k8s-stage", "payments"];
const LONG = { timeout: 90_000, every: 500 };

const POLICY = `[clusters.policy]
mode = "propose"
voters = 3
replace_after = "10s"
`;

const APPROVALS = `[[approvals]]
actions = ["transfer"]
tags = ["pci"]
`;

const schedule = (folder: string) => `[[storage]]
name = "backups"
url = "file://${folder}"

[[snapshots.schedules]]
name = "every-6h"
clusters = ["*"]
cron = "0 */6 * * *"
jitter = "10m"
storage = ["backups"]
allow_unencrypted = true
keep = { last = 4, daily = 7, weekly = 4, monthly = 12 }
`;

/** More keys for a cluster whose members are named `prefix` and a number. The fourth one is a learner. */
const keys = (tags: string[], prefix: string, service: string) => `
tags = ${JSON.stringify(tags)}
zones = { ${prefix}1 = "eu1", ${prefix}2 = "eu2", ${prefix}3 = "eu3", ${prefix}4 = "eu3" }
hosts = { stop = "systemctl stop ${service}", start = "systemctl start ${service}", data_dir = "/var/lib/${service}" }
`;

const address = (network: number) => (number: number) => `127.0.${network}.${number}`;

/** Names for the addresses of a network on loopback. */
const hosts = (prefix: string, network: number) =>
  [1, 2, 3, 4].map((number) => `[[hosts]]\nname = "${prefix}-${number}"\naliases = ["${address(network)(number)}"]\n`).join("");

export interface Fleet {
  server: ConsoleServer;
  stop(): Promise<void>;
}

/**
 * Starts the clusters and a console, with accounts for a team and some changes of the last minute. `etcd-3` of
 * `k8s-prod` is dead, and the policy proposes its repair.
 */
export async function startFleet(folder: string): Promise<Fleet> {
  const bao = await OpenBao.start(folderOf(folder, "vault-eu"));
  const prod = await Etcd.start(folderOf(folder, "k8s-prod"), [], "etcd-", address(1));
  const stage = await Etcd.start(folderOf(folder, "k8s-stage"), [], "stage-", address(2));
  const payments = await Etcd.start(folderOf(folder, "payments"), [], "pay-", address(2));
  await prod.addLearner();
  const tables = [
    bao.table("vault-eu") + keys(["prod", "eu"], "n", "openbao") + POLICY,
    prod.table("k8s-prod") + keys(["prod", "eu"], "etcd-", "etcd") + POLICY,
    stage.table("k8s-stage") + keys(["stage"], "stage-", "etcd"),
    payments.table("payments") + keys(["prod", "pci"], "pay-", "etcd"),
    hosts("control", 1),
    hosts("db", 2),
    APPROVALS,
    schedule(folderOf(folder, "backups")),
  ];
  // Browsers offer passkeys on localhost, but not on bare IP addresses.
  const server = await ConsoleServer.start(folder, tables.join("\n"), (port) => `http://localhost:${port}`);
  for (const [name, role] of [["operator-1", "operator"], ["approver-1", "approver"], ["auditor-1", "auditor"]]) {
    server.newLink(name!, role!);
  }
  const token = run("token", "create", "operator-1", "--role", "operator", "--config", server.config).at(-1)!;
  const rest = new Rest(server.address, token);
  const waitFor = (what: string, path: string, isReached: (response: any) => boolean) =>
    until(what, async () => isReached(await rest.get(path)) || undefined, LONG);

  for (const name of CLUSTERS) await waitFor(`${name} is whole`, `/clusters/${name}`, (view) => view.quorum.tolerates === 1);
  await rest.post("/schedules/every-6h/run", { reason: "First snapshots" });
  const isDone = ({ state }: { state: string }) => state === "succeeded";
  await waitFor("every cluster has a snapshot", "/changes", ({ items }) => items.filter(isDone).length === CLUSTERS.length);

  const change = (expected: Exit, ...args: string[]) => requestChange(server, token, expected, args);
  change(Exit.Done, "snapshot", "k8s-stage", "--reason", "Before the upgrade", "--ticket", "CHG-2291");
  change(Exit.Done, "transfer", "k8s-stage", await follower(stage), "--reason", "The leader is upgraded last", "--ticket", "CHG-2291");
  change(Exit.WaitsForApproval, "transfer", "payments", await follower(payments), "--reason", "Maintenance tonight", "--ticket", "CHG-2297");
  await prod.kill("etcd-3");
  await waitFor("the policy proposes a repair", "/clusters/k8s-prod", (view) => view.policy?.state === "proposed");
  change(Exit.NotAllowed, "remove", "k8s-prod", "etcd-3", "--reason", "Its disk is broken");

  const stop = async () => {
    await server.stop();
    await Promise.all([bao, prod, stage, payments].map((cluster) => cluster.stop()));
  };
  return { server, stop };
}

async function follower(etcd: Etcd): Promise<string> {
  const leader = await etcd.leader();
  return [...etcd.addresses.keys()].find((name) => name !== leader)!;
}

/** Exit codes of the command line. */
enum Exit {
  Done = 0,
  NotAllowed = 7,
  WaitsForApproval = 8,
}

function requestChange(server: ConsoleServer, token: string, expected: Exit, args: string[]) {
  const env = { ...process.env, QUORATE_URL: server.address, QUORATE_TOKEN: token };
  const { status, stderr } = spawnSync(quorate(), ["ctl", ...args, "--yes", "--wait"], { env, encoding: "utf8", timeout: 60_000 });
  if (status !== expected) throw new Error(`${args.join(" ")} ended with ${status}: ${stderr}`);
}
