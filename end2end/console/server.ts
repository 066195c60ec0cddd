// `quorate serve` with its own configuration.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reservePort } from "../clusters/ports.ts";
import { Program, until } from "../clusters/program.ts";
import { type Database, startDatabase } from "./database.ts";
import { Rest, quorate, run } from "./quorate.ts";

export class ConsoleServer {
  private constructor(
    private readonly program: Program,
    private readonly database: Database | undefined,
    readonly config: string,
    readonly address: string,
    /** The address for browsers. */
    readonly outside: string,
  ) {}

  /**
   * @param clusters the configuration's `[[clusters]]` tables
   * @param outside the address for browsers if it differs; may be computed from the port
   * @param launcher a command that replaces itself with the program, such as `taskset`
   */
  static async start(folder: string, clusters: string, outside?: string | ((port: number) => string), launcher: string[] = []): Promise<ConsoleServer> {
    const port = await reservePort();
    const address = `http://127.0.0.1:${port}`;
    const reached = typeof outside === "function" ? outside(port) : outside ?? address;
    const config = join(folder, "quorate.toml");
    const database = await startDatabase(folder);
    const tables = database ? onPostgres(clusters, database, folder) : clusters;
    writeFileSync(
      config,
      `[server]\nlisten = "127.0.0.1:${port}"\nexternal_url = "${reached}/"\ndata_dir = "${join(folder, "console")}"\n\n${tables}\n`,
    );
    const [command, ...args] = [...launcher, quorate(), "serve", "--config", config];
    const program = new Program(command!, args, { log: join(folder, "console.log") });
    const served = new ConsoleServer(program, database, config, address, reached);
    try {
      await until("the console is ready", async () => {
        try {
          return (await fetch(`${address}/readyz`, { signal: AbortSignal.timeout(5_000) })).ok ? true : undefined;
        } catch {
          return undefined;
        }
      });
    } catch (error) {
      await served.stop();
      throw error;
    }
    return served;
  }

  get pid(): number {
    return this.program.pid;
  }

  /** A client of the REST API with this role. */
  rest(role: string): Rest {
    return Rest.withRole(this.address, role, ["--config", this.config]);
  }

  /** Creates an account and returns its one-time sign-in link. */
  newLink(name: string, role: string): string {
    const lines = run("user", "add", name, "--role", role, "--config", this.config);
    const link = lines.map((line) => /https?:\/\/\S+\/sign-in\/link\/\S+/.exec(line)?.[0]).find((found) => found !== undefined);
    if (link === undefined) throw new Error(`user add printed no link:\n${lines.join("\n")}`);
    return link;
  }

  async stop(): Promise<void> {
    await this.program.stop();
    await this.database?.stop();
  }
}

/** Adds the database, and a storage with its schedule unless there is one: with PostgreSQL, snapshots need it. */
function onPostgres(tables: string, database: Database, folder: string): string {
  const added = `${tables}\n\n[database]\nurl_file = ${JSON.stringify(database.urlFile)}\n`;
  if (tables.includes("[[storage]]")) return added;
  const storage = join(folder, "storage");
  mkdirSync(storage, { recursive: true });
  const schedule = `name = "shared"\nclusters = ["*"]\ncron = "0 0 1 7 *"\nstorage = ["shared"]\nallow_unencrypted = true`;
  return `${added}\n[[storage]]\nname = "shared"\nurl = "file://${storage}"\n\n[[snapshots.schedules]]\n${schedule}\n`;
}
