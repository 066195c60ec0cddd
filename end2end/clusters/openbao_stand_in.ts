// Runs stand-ins for many OpenBao clusters, in processes of their own.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Program } from "./program.ts";

const PROGRAM = fileURLToPath(new URL("openbao_stand_in_program.js", import.meta.url));
/** A cluster needs more open files here than in Quorate, and the stand-in must not reach the limit first. */
const CLUSTERS_PER_PROCESS = 500;

/** The polls of one cluster. */
export interface Polls {
  count: number;
  longestGapMs: number;
}

export class OpenBaoStandIn {
  private seeds: string[] = [];

  private constructor(private readonly programs: Program[], private readonly tokenFile: string) {}

  static async start(folder: string, count: number): Promise<OpenBaoStandIn> {
    const tokenFile = join(folder, "token");
    writeFileSync(tokenFile, "s.stand-in");
    const programs = Array.from({ length: Math.ceil(count / CLUSTERS_PER_PROCESS) }, (_, number) => {
      const first = number * CLUSTERS_PER_PROCESS;
      // On one address, the listeners and Quorate's connections would use up the ports.
      const args = [`127.0.1.${number + 1}`, first, Math.min(CLUSTERS_PER_PROCESS, count - first)];
      return new Program(process.execPath, [PROGRAM, ...args.map(String)], { log: join(folder, "stand-in.log") });
    });
    const standIn = new OpenBaoStandIn(programs, tokenFile);
    try {
      standIn.seeds = await standIn.read<string>("the addresses of the stand-ins");
    } catch (error) {
      await standIn.stop();
      throw error;
    }
    return standIn;
  }

  get pids(): number[] {
    return this.programs.map(({ pid }) => pid);
  }

  /** Tables for Quorate's configuration, with these names. */
  tables(names: string[]): string {
    const table = (seed: string, number: number) =>
      `[[clusters]]\nname = "${names[number]}"\nkind = "openbao"\nseeds = ["${seed}"]\ntoken_file = ${JSON.stringify(this.tokenFile)}\n`;
    return this.seeds.map(table).join("\n");
  }

  /** The polls of each cluster since the last call. */
  takePolls(): Promise<Polls[]> {
    for (const program of this.programs) program.writeLine("");
    return this.read<Polls>("the polls of the stand-ins");
  }

  async stop(): Promise<void> {
    await Promise.all(this.programs.map((program) => program.stop()));
  }

  /** Takes the next line of each process, which has an item for each of its clusters. */
  private async read<T>(what: string): Promise<T[]> {
    const lines = await Promise.all(this.programs.map((program) => program.until(what, (printed) => printed.shift())));
    return lines.flatMap((line) => JSON.parse(line) as T[]);
  }
}
