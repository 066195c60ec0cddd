// `quorate demo`: a real openraft cluster with its console.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program, signal, until } from "./program.ts";
import { type Database, startDatabase } from "../console/database.ts";
import { quorate } from "../console/quorate.ts";

export interface DemoNode {
  id: string;
  address: string;
  pid: number;
  spare: boolean;
}

/** A node's own status, fetched from its agent and not through the console. */
export interface NodeView {
  member: string;
  state: string;
  term: number;
  leader: string | null;
  claims_leadership: boolean;
  quorum_evidence_ms: number | null;
  applied_index: number | null;
  snapshot: { term: number; index: number } | null;
  membership: { revision: string; committed: boolean; members: { id: string; role: string }[]; configs: string[][] };
}

const NODE_LINE = /^(node-\d+)\s+\S+\s+(http:\/\/\S+)\s+pid (\d+)(\s+spare)?\s*$/;

export class Demo {
  private constructor(
    private readonly program: Program,
    private readonly database: Database | undefined,
    readonly data: string,
    /** The console's address, without a trailing slash. */
    readonly address: string,
    readonly link: string,
  ) {}

  /** @param args in addition to `--port 0 --data DIR`, for example `--restart-after 0` */
  static async start(folder: string, args: string[] = []): Promise<Demo> {
    const data = join(folder, "data");
    const database = await startDatabase(folder);
    if (database) {
      // The demo has no configuration. This file names the database of a data directory.
      mkdirSync(data, { recursive: true, mode: 0o700 });
      writeFileSync(join(data, "postgresql"), `${database.urlFile}\n`, { mode: 0o600 });
    }
    const program = new Program(quorate(), ["demo", "--port", "0", "--data", data, ...args], { log: join(folder, "demo.log") });
    try {
      const link = await program.until("its link", (lines) => lines.find((line) => line.includes("/sign-in/link/"))?.trim(), 60_000);
      await program.until("its nodes", (lines) => (readNodes(lines).size >= expectedNodes(args) ? true : undefined), 60_000);
      const demo = new Demo(program, database, data, new URL(link).origin, link);
      await until("ready", async () => ((await answers(`${demo.address}/readyz`)) ? true : undefined));
      return demo;
    } catch (error) {
      await program.stop();
      await database?.stop();
      throw error;
    }
  }

  /** The nodes as last printed: a restarted node has a new process id. */
  get nodes(): Map<string, DemoNode> {
    return readNodes(this.program.lines);
  }

  /** The command that the demo has printed below the line with this text. */
  commandBelow(text: string): Promise<string> {
    return this.program.until(text, (lines) => lines.find((_, at) => lines[at - 1]?.includes(text))?.trim(), 60_000);
  }

  get pid(): number {
    return this.program.pid;
  }

  get spare(): DemoNode {
    const spare = [...this.nodes.values()].find((node) => node.spare);
    if (spare === undefined) throw new Error("the demo printed no spare node");
    return spare;
  }

  /** The file with the bearer token of the demo's agents. */
  get tokenFile(): string {
    return join(this.data, "nodes", "token");
  }

  private get authorization(): Record<string, string> {
    return { authorization: `Bearer ${readFileSync(this.tokenFile, "utf8").trim()}` };
  }

  /** A node's own status; undefined if it does not answer within `timeout` ms. */
  async view(id: string, timeout = 300): Promise<NodeView | undefined> {
    try {
      const response = await fetch(`${this.nodes.get(id)!.address}/quorate/agent/v1/groups/default`, {
        headers: this.authorization,
        signal: AbortSignal.timeout(timeout),
      });
      return response.ok ? ((await response.json()) as NodeView) : undefined;
    } catch {
      return undefined;
    }
  }

  /** The node that claims leadership with a majority, according to the nodes themselves. */
  async leader(except: string[] = []): Promise<NodeView | undefined> {
    const ids = [...this.nodes.keys()].filter((id) => !except.includes(id));
    const views = await Promise.all(ids.map((id) => this.view(id)));
    return views
      .filter((view) => view !== undefined && view.claims_leadership && view.quorum_evidence_ms !== null)
      .sort((one, other) => other!.term - one!.term)[0];
  }

  /** Waits for a leader. */
  async waitForLeader(except: string[] = []): Promise<NodeView> {
    return until("a leader according to the nodes", () => this.leader(except), { every: 10 });
  }

  /** A member's role in the leader's own configuration. */
  async role(id: string): Promise<string> {
    const leader = await this.waitForLeader();
    return leader.membership.members.find((member) => member.id === id)?.role ?? "gone";
  }

  /** Sends a change directly to the leader's agent, not through the console. */
  async change(leader: NodeView, change: { action: string; member: string }): Promise<void> {
    const response = await fetch(`${this.nodes.get(leader.member)!.address}/quorate/agent/v1/groups/default/changes`, {
      method: "POST",
      headers: { ...this.authorization, "content-type": "application/json" },
      body: JSON.stringify({ ...change, expected_revision: leader.membership.revision }),
    });
    if (!response.ok) throw new Error(`${change.action}: ${response.status} ${await response.text()}`);
  }

  kill(id: string) {
    signal(this.nodes.get(id)!.pid, "SIGKILL");
  }

  freeze(id: string) {
    signal(this.nodes.get(id)!.pid, "SIGSTOP");
  }

  resume(id: string) {
    signal(this.nodes.get(id)!.pid, "SIGCONT");
  }

  async stop(): Promise<void> {
    await this.program.stop();
    await this.database?.stop();
  }
}

function readNodes(lines: string[]): Map<string, DemoNode> {
  const nodes = new Map<string, DemoNode>();
  for (const line of lines) {
    const found = NODE_LINE.exec(line);
    if (found === null) continue;
    const [, id, address, pid, spare] = found;
    nodes.set(id!, { id: id!, address: address!, pid: Number(pid), spare: spare !== undefined });
  }
  return nodes;
}

/** The number of voters, learners and spares, from the arguments or by default. */
function expectedNodes(args: string[]): number {
  const option = (name: string, standard: number) => {
    const at = args.indexOf(name);
    return at < 0 ? standard : Number(args[at + 1]);
  };
  return option("--voters", 3) + option("--learners", 1) + option("--spares", 1);
}

async function answers(url: string): Promise<boolean> {
  try {
    return (await fetch(url, { signal: AbortSignal.timeout(2_000) })).ok;
  } catch {
    return false;
  }
}
