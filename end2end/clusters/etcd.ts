// A real etcd 3.6 cluster: three members, and addresses for a new member, which
// the test starts with the command that the console prints. Tests also query the members directly.

import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { reservePorts } from "./ports.ts";
import { Program, signal, until } from "./program.ts";
import { tool } from "./tools.ts";

/** An entry of etcd's member list. A member that was never started has no name. */
export interface EtcdMember {
  id: string;
  name: string;
  learner: boolean;
}

interface NodeAddresses {
  client: string;
  peer: string;
}

const PROGRAM = "etcd-3.6";
/** Long timeouts, so that a busy machine does not change the leader. */
const TIMEOUTS = ["--heartbeat-interval", "200", "--election-timeout", "2000"];

export class Etcd {
  private readonly running = new Map<string, Program>();
  private readonly commands = new Map<string, string[]>();

  private constructor(private readonly folder: string, readonly addresses: Map<string, NodeAddresses>, readonly spare: NodeAddresses, private readonly prefix: string) {}

  /**
   * @param options more arguments for every member
   * @param prefix the name of each member before its number
   * @param hostOf the loopback address of the member with this number; the spare one has 4
   */
  static async start(folder: string, options: string[] = [], prefix = "n", hostOf = (_number: number) => "127.0.0.1"): Promise<Etcd> {
    mkdirSync(folder, { recursive: true });
    const [spare, ...addresses] = await Promise.all([4, 1, 2, 3].map((number) => reserveAddresses(hostOf(number))));
    const etcd = new Etcd(folder, new Map(addresses.map((address, at) => [`${prefix}${at + 1}`, address])), spare!, prefix);
    try {
      const all = [...etcd.addresses].map(([name, { peer }]) => `${name}=${peer}`).join(",");
      for (const [name, address] of etcd.addresses) etcd.run(name, [tool(PROGRAM), ...initialArguments(name, address, all), ...options]);
      await etcd.leader();
      await etcd.untilAllList("all names", (members) => members.every(({ name }) => name !== ""));
      return etcd;
    } catch (error) {
      await etcd.stop();
      throw error;
    }
  }

  /** The client address of one member; the console discovers the others through it. */
  get seed(): string {
    return this.addresses.get(`${this.prefix}1`)!.client;
  }

  /** The table for Quorate's configuration. */
  table(name: string): string {
    return `[[clusters]]
name = "${name}"
kind = "etcd"
seeds = [${JSON.stringify(this.seed)}]
join_allowed = [${JSON.stringify(this.spare.peer)}]`;
  }

  /** Starts the new member with the printed command, as a user would, and with the options that it keeps. */
  startNewMember(command: string) {
    const rest = /^etcd (.*)$/.exec(command)?.[1];
    if (rest === undefined) throw new Error(`not a command for etcd: ${command}`);
    const kept = ["--data-dir", "new-member", "--listen-client-urls", this.spare.client, ...TIMEOUTS];
    this.run("new-member", ["/bin/sh", "-c", `exec "$0" ${rest} "$@"`, tool(PROGRAM), ...kept]);
  }

  /** Adds a learner with the number 4 at the spare addresses through etcd's own API, and starts it. */
  async addLearner(): Promise<void> {
    // etcd refuses new members in its first seconds.
    await until("a new learner", () => call(this.seed, "cluster/member/add", { peerURLs: [this.spare.peer], isLearner: true }), { timeout: 60_000 });
    // A new member gets the member list from any peer, and exits if it is not in that list yet.
    await this.untilAllList("the learner", (members) => members.some(({ learner }) => learner));
    const peers = [...this.addresses].map(([name, { peer }]) => `${name}=${peer}`);
    const learner = `${this.prefix}4`;
    const all = [...peers, `${learner}=${this.spare.peer}`].join(",");
    this.run(learner, [tool(PROGRAM), ...initialArguments(learner, this.spare, all, "existing")]);
  }

  /** Kills a member's process. */
  async kill(name: string): Promise<void> {
    signal(this.running.get(name)!.pid, "SIGKILL");
    await this.ended(name);
  }

  /** Stops a member, and starts it again with its data. */
  async restart(name: string): Promise<void> {
    await this.service("stop", name);
    await this.service("start", name);
  }

  /** Stops a member, or starts it again with its options. */
  async service(command: "stop" | "start", name: string): Promise<void> {
    if (command === "stop") await this.running.get(name)!.stop();
    else this.run(name, this.commands.get(name)!);
  }

  /** Splits the cluster as a restore without `--initial-cluster` does: each member then leads itself. */
  async restoreEachAlone(): Promise<void> {
    const names = [...this.addresses.keys()];
    await Promise.all(names.map((name) => this.kill(name)));
    for (const name of names) {
      const [data, old] = [this.dataDir(name), this.dataDir(`${name}.old`)];
      renameSync(data, old);
      execFileSync(tool("etcdutl"), ["snapshot", "restore", join(old, "member/snap/db"), "--skip-hash-check", "--data-dir", data], { stdio: "pipe" });
    }
    for (const name of names) await this.service("start", name);
  }

  dataDir(name: string): string {
    return join(this.folder, name);
  }

  /** Resolves when a member's process has ended. */
  async ended(name: string): Promise<void> {
    await this.running.get(name)!.ended;
  }

  /** Stores a value; false if etcd refuses it or does not answer. */
  async put(key: string, value: string): Promise<boolean> {
    return (await call(this.seed, "kv/put", { key: btoa(key), value: btoa(value) })) !== undefined;
  }

  /** Reads a value; undefined if it is missing or etcd does not answer. */
  async get(key: string): Promise<string | undefined> {
    const value = (await call(this.seed, "kv/range", { key: btoa(key) }))?.kvs?.[0].value;
    return value === undefined ? undefined : atob(value);
  }

  /** etcd's own member list, from one of the members. */
  async members(at = this.seed): Promise<EtcdMember[]> {
    return until("etcd's own list", async () => {
      const rows = (await call(at, "cluster/member/list"))?.members as any[] | undefined;
      return rows?.map((row) => ({ id: hex(row.ID), name: row.name ?? "", learner: row.isLearner === true }));
    });
  }

  /** The name of the member that reports itself as leader; waits until there is one. */
  async leader(): Promise<string> {
    return until("a leader according to etcd", async () => {
      for (const { client } of [...this.addresses.values(), this.spare]) {
        const status = await call(client, "maintenance/status");
        if (status?.leader === undefined || status.leader !== status.header.member_id) continue;
        return (await this.members(client)).find(({ id }) => id === hex(status.leader))?.name;
      }
      return undefined;
    }, { timeout: 90_000 });
  }

  async stop(): Promise<void> {
    await Promise.all([...this.running.values()].map((program) => program.stop()));
  }

  /** Waits until the own list of each initial member meets the condition. All of them must run. */
  private async untilAllList(what: string, holds: (members: EtcdMember[]) => boolean): Promise<void> {
    for (const [name, { client }] of this.addresses) {
      await until(`${what} in the list of ${name}`, async () => (holds(await this.members(client)) ? true : undefined), { timeout: 90_000 });
    }
  }

  private run(name: string, [command, ...args]: string[]) {
    const program = new Program(command!, args, { log: join(this.folder, `${name}.log`), cwd: this.folder });
    this.running.set(name, program);
    this.commands.set(name, [command!, ...args]);
    // etcd does not exit when its parent process ends.
    const end = () => signal(program.pid, "SIGKILL");
    process.once("exit", end);
    void program.ended.then(() => process.off("exit", end));
  }
}

function initialArguments(name: string, { client, peer }: NodeAddresses, all: string, state = "new"): string[] {
  return [
    ...["--name", name, "--data-dir", name, ...TIMEOUTS],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ...["--initial-cluster", all, "--initial-cluster-state", state, "--initial-cluster-token", "journey"],
  ];
}

async function call(client: string, path: string, body = {}): Promise<any> {
  try {
    const response = await fetch(`${client}/v3/${path}`, { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(2_000) });
    return response.ok ? await response.json() : undefined;
  } catch {
    return undefined;
  }
}

/** The API returns 64-bit numbers as decimal text; the console shows them in hex, like etcd's tools. */
function hex(id: string): string {
  return BigInt(id).toString(16);
}

/** Two adjacent ports, as usual for etcd. */
async function reserveAddresses(host: string): Promise<NodeAddresses> {
  const port = await reservePorts(2);
  return { client: `http://${host}:${port}`, peer: `http://${host}:${port + 1}` };
}
