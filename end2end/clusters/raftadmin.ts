// A cluster of programs with hashicorp/raft that raftadmin administers: `raftadmin-node`, one process
// per node. Its control port returns Raft's own state, so tests can read it without the console.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Program, until } from "./program.ts";
import { tool } from "./tools.ts";

interface Node {
  program: Program;
  /** `127.0.0.1:…`, the address of both Raft and raftadmin. */
  address: string;
  control: string;
}

/** A long timeout, so that a busy machine does not change the leader. */
const TIMEOUT = "3s";

export class Raftadmin {
  private readonly nodes = new Map<string, Node>();

  private constructor(private readonly folder: string) {}

  /** Starts a cluster with the single node `a`. */
  static async start(folder: string): Promise<Raftadmin> {
    mkdirSync(folder, { recursive: true });
    const cluster = new Raftadmin(folder);
    try {
      await cluster.run("a", ["-bootstrap"]);
      await cluster.leader("a");
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** Starts a node that belongs to no cluster, and returns its Raft address. */
  async startSpare(id: string): Promise<string> {
    await this.run(id, []);
    return this.address(id);
  }

  address(id: string): string {
    return this.nodes.get(id)!.address;
  }

  /** The leader according to Raft on a node; waits until there is one. */
  async leader(at: string): Promise<string> {
    return until(`a leader according to ${at}`, async () => (await this.raftState(at))?.leader || undefined, { timeout: 60_000 });
  }

  /** The members in Raft's own configuration, and whether they are voters. */
  async votes(at: string): Promise<Record<string, boolean>> {
    const { servers } = await until(`the state of ${at}`, () => this.raftState(at));
    return Object.fromEntries(servers.map((server: any) => [server.ID, server.Suffrage === 0]));
  }

  async stop(): Promise<void> {
    await Promise.all([...this.nodes.values()].map(({ program }) => program.stop()));
  }

  private async raftState(at: string): Promise<any> {
    try {
      const response = await fetch(`http://${this.nodes.get(at)!.control}/words`, { signal: AbortSignal.timeout(2_000) });
      return response.ok ? await response.json() : undefined;
    } catch {
      return undefined;
    }
  }

  private async run(id: string, more: string[]) {
    const args = ["-id", id, "-dir", join(this.folder, id), "-timeout", TIMEOUT, ...more];
    const program = new Program(tool("raftadmin-node"), args, { log: join(this.folder, `${id}.log`) });
    // `a raft 127.0.0.1:41 admin 127.0.0.1:41 control 127.0.0.1:42`
    const addresses = (lines: string[]) => /^\S+ raft (\S+) admin \S+ control (\S+)$/.exec(lines[0] ?? "") ?? undefined;
    try {
      const [, address, control] = await program.until(`node ${id}`, addresses, 60_000);
      this.nodes.set(id, { program, address: address!, control: control! });
    } catch (error) {
      await program.stop();
      throw error;
    }
  }
}
