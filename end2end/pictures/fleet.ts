// The clusters, people and changes in the pictures. The clusters are simulated, and all names are made up.

import { spawnSync } from "node:child_process";
import { until } from "../clusters/program.ts";
import { folderOf } from "../console/fixtures.ts";
import { Rest, quorate, run } from "../console/quorate.ts";
import { ConsoleServer } from "../console/server.ts";

/** Each cluster's members, the leader first, with their faults. */
const CLUSTERS: { name: string; tags: string[]; members: string[] }[] = [
  {
    name: "vault-eu",
    tags: ["prod", "eu"],
    members: [
      "bao-eu1-a", "bao-eu1-b", "bao-us1-a", "bao-eu2-a?lag=1870", "bao-eu2-b?dies",
      "bao-us1-b?learner", "bao-ap1-a?learner&lag=52114",
    ],
  },
  { name: "vault-us", tags: ["prod", "us"], members: ["bao-us1-a", "bao-us1-b", "bao-us2-a", "bao-us2-b", "bao-us3-a"] },
  { name: "k8s-prod", tags: ["prod", "eu"], members: ["etcd-eu1-a", "etcd-eu2-a", "etcd-eu3-a?dies"] },
  { name: "k8s-stage", tags: ["stage"], members: ["etcd-eu1-b", "etcd-eu2-b", "etcd-eu3-b"] },
  { name: "orders", tags: ["prod", "us"], members: ["orders-us1-a", "orders-us2-a", "orders-us3-a"] },
  { name: "payments", tags: ["prod", "pci"], members: ["pay-eu1-a", "pay-eu2-a", "pay-us1-a?learner"] },
];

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
keep = { last = 4, daily = 7, weekly = 4, monthly = 12 }
`;

function table({ name, tags, members }: (typeof CLUSTERS)[number]): string {
  const names = members.map((member) => member.split("?")[0]!);
  const zones = names.map((member) => `"${member}" = "${member.split("-")[1]}"`);
  return `[[clusters]]
name = "${name}"
kind = "simulated"
seeds = ${JSON.stringify(members.map((member) => `member:${member}`))}
tags = ${JSON.stringify(tags)}
zones = { ${zones.join(", ")} }
thresholds = { lost_after = "5s" }
hosts = { stop = "systemctl stop ${name}", start = "systemctl start ${name}" }
`;
}

/** Starts a console with these clusters, accounts for a team, and some changes of the last minute. */
export async function startFleet(folder: string): Promise<ConsoleServer> {
  // Browsers offer passkeys on localhost, but not on bare IP addresses.
  const outside = (port: number) => `http://localhost:${port}`;
  const tables = [...CLUSTERS.map(table), APPROVALS, schedule(folderOf(folder, "backups"))];
  const server = await ConsoleServer.start(folder, tables.join("\n"), outside);
  for (const [name, role] of [["operator-1", "operator"], ["approver-1", "approver"], ["auditor-1", "auditor"]]) {
    server.newLink(name!, role!);
  }
  const token = run("token", "create", "operator-1", "--role", "operator", "--config", server.config).at(-1)!;
  const rest = new Rest(server.address, token);
  const hasLostMember = async () => (await rest.get("/clusters/vault-eu")).quorum.participating === 4;
  await until("a member is lost", async () => (await hasLostMember()) || undefined);
  await rest.post("/schedules/every-6h/run", { reason: "First snapshots" });
  const isDone = ({ state }: { state: string }) => state === "succeeded";
  const haveSnapshots = async () => (await rest.get("/changes")).items.filter(isDone).length === CLUSTERS.length;
  await until("every cluster has a snapshot", async () => (await haveSnapshots()) || undefined);
  for (const { id, cluster } of (await rest.get("/snapshots")).items) {
    const result = { snapshot: id, passed: true, level: "decrypts", keys: 48_210, duration_ms: 3_200, text: "The snapshot loads and decrypts." };
    if (cluster !== "k8s-stage") await rest.post(`/clusters/${cluster}/restore-tests`, result);
  }
  const change = (expected: Exit, ...args: string[]) => requestChange(server, token, expected, args);
  change(Exit.Done, "snapshot", "vault-us", "--reason", "Before the upgrade", "--ticket", "CHG-2291");
  change(Exit.Done, "transfer", "vault-us", "bao-us2-a", "--reason", "bao-us1-a is upgraded first", "--ticket", "CHG-2291");
  change(Exit.NotAllowed, "remove", "k8s-prod", "etcd-eu3-a", "--reason", "Its disk is broken");
  change(Exit.Done, "promote", "payments", "pay-us1-a", "--reason", "Third zone goes live", "--ticket", "CHG-2294");
  change(Exit.WaitsForApproval, "transfer", "payments", "pay-eu2-a", "--reason", "Maintenance in eu1 tonight", "--ticket", "CHG-2297");
  return server;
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
