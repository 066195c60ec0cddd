// A real Dragonboat program with many groups: three hosts and a spare one, each a process that embeds the
// agent. It is the agent's own example. Tests read Dragonboat's own state from it, without the console.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { reservePorts } from "./ports.ts";
import { Program, until } from "./program.ts";
import { tool } from "./tools.ts";

/** The example's built-in token. */
const TOKEN = "a-token-for-tests";
/** A host gets leadership only this long after its start. */
const MIN_READY_MS = 3_500;

export class Dragonboat {
  private constructor(
    private readonly program: Program,
    /** The address of each host's agent. */
    readonly origins: Map<string, string>,
    readonly tokenFile: string,
  ) {}

  static async start(folder: string, groups: number): Promise<Dragonboat> {
    const tokenFile = join(folder, "token");
    writeFileSync(tokenFile, TOKEN, { mode: 0o600 });
    const port = await reservePorts(8);
    const arguments_ = ["cluster", "--port", `${port}`, "--groups", `${groups}`, "--rtt", "40", "--dir", join(folder, "hosts")];
    const program = new Program(tool("dragonboat-node"), arguments_, { log: join(folder, "dragonboat.log") });
    try {
      return new Dragonboat(program, await program.until("four hosts", announced, 120_000), tokenFile);
    } catch (error) {
      await program.stop();
      throw error;
    }
  }

  /** The leader of a group, if Dragonboat reports the same one on all three hosts. */
  async leader(shard: number): Promise<string | undefined> {
    const states = await Promise.all(["host-1", "host-2", "host-3"].map((host) => this.call(host, `/switches/truth?shard=${shard}`)));
    const leaders = new Set(states.map((state) => (state?.Valid === true ? state.Leader : undefined)));
    const [leader] = leaders;
    return leaders.size === 1 && leader !== undefined ? `host-${leader}` : undefined;
  }

  /** Waits until every host can receive leadership of a group; returns the leader. */
  async settled(shard: number, group: string): Promise<string> {
    for (const host of ["host-1", "host-2", "host-3"]) {
      await until(`${host} has run for a while`, async () => {
        const view = await this.call(host, `/quorate/agent/v1/groups/${group}`);
        return view?.readiness?.phase === "ready" && view.readiness.since_ms > MIN_READY_MS ? true : undefined;
      }, { timeout: 120_000 });
    }
    return until(`a leader of ${group}`, () => this.leader(shard), { timeout: 60_000 });
  }

  async stop(): Promise<void> {
    await this.program.stop();
  }

  private async call(host: string, path: string): Promise<any> {
    try {
      const response = await fetch(`${this.origins.get(host)}${path}`, {
        headers: { authorization: `Bearer ${TOKEN}` },
        signal: AbortSignal.timeout(5_000),
      });
      return response.ok ? await response.json() : undefined;
    } catch {
      return undefined;
    }
  }
}

/** `host-1  http://127.0.0.1:43117  raft 127.0.0.1:38561  pid 4711` */
function announced(lines: string[]): Map<string, string> | undefined {
  const hosts = lines.map((line) => line.split(/\s+/)).filter(([name]) => name?.startsWith("host-"));
  return hosts.length === 4 ? new Map(hosts.map(([name, origin]) => [name!, origin!])) : undefined;
}
