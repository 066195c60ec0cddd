// Stand-ins for OpenZiti controllers: three voters, a learner, and one that belongs to no cluster. They are
// not OpenZiti; they implement its documented API. The example `fixture` runs them and prints the
// state of the simulated Raft, so tests can read it without the console.

import { mkdirSync } from "node:fs";
import { Program } from "./program.ts";
import { debugProgram } from "./tools.ts";

export interface Controller {
  node: string;
  /** The API address, `https://…`. */
  api: string;
  /** The control address, `tls:…`, which is used to add it. */
  address: string;
  member: boolean;
}

interface RaftState {
  leader: string | null;
  /** The members, and whether they are voters. */
  votes: Record<string, boolean>;
}

export class OpenZiti {
  private constructor(
    private readonly program: Program,
    readonly controllers: Controller[],
    private readonly table: Record<string, unknown>,
  ) {}

  static async start(folder: string): Promise<OpenZiti> {
    mkdirSync(folder, { recursive: true });
    const program = new Program(debugProgram("examples/fixture"), ["openziti", folder], { log: `${folder}/openziti.log` });
    try {
      const lines = await program.until("controllers", startupLines, 60_000);
      const controllers = lines.filter((line) => line.node !== undefined);
      return new OpenZiti(program, controllers, lines[lines.length - 1]);
    } catch (error) {
      await program.stop();
      throw error;
    }
  }

  /** The `[[clusters]]` table for the console's configuration. */
  configuration(name: string): string {
    const keys = Object.entries({ name, ...this.table, join_allowed: [this.spare.address] });
    return `[[clusters]]\n${keys.map(([key, value]) => `${key} = ${JSON.stringify(value)}`).join("\n")}`;
  }

  /** The controller that belongs to no cluster. */
  get spare(): Controller {
    return this.controllers.find(({ member }) => !member)!;
  }

  /** The current state of the simulated Raft. */
  async raftState(): Promise<RaftState> {
    const before = this.program.lines.length;
    this.program.writeLine("state");
    return this.program.until("its state", (lines) => {
      const line = lines.slice(before).find((line) => line.startsWith('{"leader"'));
      return line === undefined ? undefined : (JSON.parse(line) as RaftState);
    });
  }

  async stop(): Promise<void> {
    await this.program.stop();
  }
}

/** The program's output, parsed, once it is complete. The last line is the cluster's configuration. */
function startupLines(lines: string[]): any[] | undefined {
  const parsed = lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
  return parsed.some((line) => line.kind === "openziti") ? parsed : undefined;
}
