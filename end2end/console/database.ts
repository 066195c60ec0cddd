// With QUORATE_TEST_DATABASE=postgresql, each console of a journey has a real PostgreSQL server of its own.

import { join } from "node:path";
import { Program } from "../clusters/program.ts";
import { debugProgram } from "../clusters/tools.ts";

export interface Database {
  urlFile: string;
  stop(): Promise<void>;
}

/** Undefined in a run on SQLite. */
export async function startDatabase(folder: string): Promise<Database | undefined> {
  if (process.env.QUORATE_TEST_DATABASE !== "postgresql") return undefined;
  const program = new Program(debugProgram("examples/fixture"), ["postgresql"], { log: join(folder, "postgresql.log") });
  try {
    return { urlFile: await program.until("the database", (lines) => lines[0]), stop: () => program.stop() };
  } catch (error) {
    await program.stop();
    throw error;
  }
}
