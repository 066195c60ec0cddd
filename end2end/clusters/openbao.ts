// A real OpenBao cluster: three voters, a learner, and a new node that belongs to no cluster. The example
// `fixture` starts it. Tests read its own state from it, without the console.

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Program, signal, until } from "./program.ts";
import { debugProgram } from "./tools.ts";

export interface Server {
  node_id: string;
  address: string;
  leader: boolean;
  voter: boolean;
}

export interface BaoNode {
  node: string;
  api: string;
  /** Its Raft address, as the member list shows it. */
  cluster: string;
  pid: number;
  member: boolean;
}

export class OpenBao {
  private constructor(
    private readonly program: Program,
    readonly nodes: Map<string, BaoNode>,
    readonly seeds: string[],
    /** Contains a token with exactly the permissions that a console needs. */
    readonly tokenFile: string,
  ) {}

  /**
   * Takes about ten seconds.
   * @param options more lines for the configuration of every node
   */
  static start(folder: string, options = ""): Promise<OpenBao> {
    return OpenBao.launch(folder, ["openbao", join(folder, "nodes"), options]);
  }

  /** Without a learner. A node that starts needs `unsealKey`. */
  static startWithShamir(folder: string): Promise<OpenBao> {
    return OpenBao.launch(folder, ["openbao-shamir", join(folder, "nodes")]);
  }

  private static async launch(folder: string, args: string[]): Promise<OpenBao> {
    const program = new Program(debugProgram("examples/fixture"), args, { log: join(folder, "openbao.log") });
    try {
      const lines = await program.until("an OpenBao cluster", startupLines, 120_000);
      const nodes = lines.flatMap((line) => (line.node === undefined ? [] : [line as BaoNode]));
      const end = lines[lines.length - 1];
      return new OpenBao(program, new Map(nodes.map((node) => [node.node, node])), end.seeds, end.token_file);
    } catch (error) {
      await program.stop();
      throw error;
    }
  }

  /** The table for Quorate's configuration. */
  table(name: string, mayJoin = [this.fresh]): string {
    return `[[clusters]]
name = "${name}"
kind = "openbao"
seeds = ${JSON.stringify(this.seeds)}
token_file = ${JSON.stringify(this.tokenFile)}
join_allowed = ${JSON.stringify(mayJoin.map(({ api }) => api))}`;
  }

  get token(): string {
    return readFileSync(this.tokenFile, "utf8").trim();
  }

  get rootToken(): string {
    return readFileSync(join(dirname(this.tokenFile), "root-token"), "utf8");
  }

  get unsealKey(): string {
    return readFileSync(join(dirname(this.tokenFile), "unseal-key"), "utf8");
  }

  dataDir(id: string): string {
    return join(dirname(this.tokenFile), id);
  }

  /** Environment variables with which `bao` calls this node. */
  variables(id: string): Record<string, string> {
    return { BAO_ADDR: this.nodes.get(id)!.api, BAO_TOKEN: this.token };
  }

  /** Lines in the audit logs of all nodes, if the configuration has one at `audit.log`. */
  auditLines(): number {
    const lines = (node: BaoNode) => readFileSync(join(dirname(this.tokenFile), node.node, "audit.log"), "utf8").split("\n").length - 1;
    return [...this.nodes.values()].filter((node) => node.member).reduce((sum, node) => sum + lines(node), 0);
  }

  /** The node that belongs to no cluster yet. */
  get fresh(): BaoNode {
    return [...this.nodes.values()].find((node) => !node.member)!;
  }

  /** OpenBao's own configuration, from its leader; undefined while there is none. */
  async configuration(): Promise<Server[] | undefined> {
    const leader = await this.leader();
    if (leader === undefined) return undefined;
    return (await this.call(leader, "GET", "sys/storage/raft/configuration"))?.data?.config?.servers;
  }

  /** The node that reports itself as active. */
  async leader(): Promise<string | undefined> {
    const claims = await Promise.all(
      [...this.nodes.keys()].map(async (id) => ((await this.call(id, "GET", "sys/leader"))?.is_self === true ? id : undefined)),
    );
    return claims.find((id) => id !== undefined);
  }

  /** Stops a node, or starts it again with its data. */
  async run(command: "stop" | "start", id: string): Promise<void> {
    const [line, earlier] = [`${command} ${id}`, this.program.lines.length];
    this.program.writeLine(line);
    await this.program.until(line, (lines) => lines.slice(earlier).find((it) => it === JSON.stringify({ done: line })));
  }

  /** Makes the leader step down; OpenBao chooses the next one. */
  async stepDown(): Promise<void> {
    await this.call((await until("a leader", () => this.leader()))!, "PUT", "sys/step-down", {});
  }

  /** Waits until OpenBao's own configuration shows the member in this role, or not at all. */
  async settled(id: string, role: "voter" | "learner" | "gone"): Promise<void> {
    await until(`${id} ${role} in OpenBao's own configuration`, async () => {
      const servers = await this.configuration();
      if (servers === undefined) return undefined;
      const server = servers.find((candidate) => candidate.node_id === id);
      const now = server === undefined ? "gone" : server.voter ? "voter" : "learner";
      return now === role ? true : undefined;
    });
  }

  /** One call to one node; undefined if it does not answer or refuses. */
  async call(id: string, method: string, path: string, body?: unknown, timeout = 2_000, token = this.token): Promise<any> {
    try {
      const response = await fetch(`${this.nodes.get(id)!.api}/v1/${path}`, {
        method,
        headers: { "X-Vault-Token": token },
        body: body === undefined ? undefined : JSON.stringify(body),
        redirect: "manual",
        signal: AbortSignal.timeout(timeout),
      });
      const text = await response.text();
      if (!response.ok) return undefined;
      return text === "" ? {} : JSON.parse(text);
    } catch {
      return undefined;
    }
  }

  async stop(): Promise<void> {
    for (const node of this.nodes.values()) signal(node.pid, "SIGCONT");
    await this.program.stop();
  }
}

/** The program's output, parsed, once it is complete. */
function startupLines(lines: string[]): any[] | undefined {
  const parsed = lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
  return parsed.some((line) => line.token_file !== undefined) ? parsed : undefined;
}
