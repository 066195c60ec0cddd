// Runs stand-ins for many OpenBao clusters with TLS, in processes of their own. Each member has its own IP address, so
// this needs a network namespace: `cargo xtask bench` creates one.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { certificate } from "../proxies/recipe.ts";
import { Program } from "./program.ts";

const PROGRAM = fileURLToPath(new URL("openbao_stand_in_program.js", import.meta.url));
/** The stand-in must not reach the limit of open files before Quorate does. */
const CLUSTERS_PER_PROCESS = 1_000;
/** Cluster number n is in network n % 5. */
const NETWORKS = [0, 4, 8, 12, 16].map((second) => `10.${second}.0.0/14`);
/** The address that Quorate connects from. */
const SOURCE = "192.0.2.1";

/** The polls of one cluster. */
export interface Polls {
  count: number;
  longestGapMs: number;
  handshakes: number;
}

const ip = (words: string) => execFileSync("ip", words.split(" "));

/** Gives this namespace the addresses of all members, and a link that leads nowhere. */
function createNetwork() {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  if (addresses.some(({ address }) => address === SOURCE)) return;
  if (addresses.some(({ internal }) => !internal)) throw new Error("the stand-ins need a network of their own; use `cargo xtask bench`");
  ip("link add nowhere type veth peer name nowhere-end");
  ip("link set nowhere-end up");
  ip("link set nowhere arp off up");
  ip(`address add ${SOURCE}/32 dev nowhere`);
  ip(`route add 10.0.0.0/8 dev nowhere src ${SOURCE}`);
  for (const network of NETWORKS) ip(`route add local ${network} dev lo src ${SOURCE}`);
}

export class OpenBaoStandIn {
  private seeds: string[] = [];

  private constructor(private readonly programs: Program[], private readonly tokenFile: string, private readonly caFile: string) {}

  static async start(folder: string, count: number): Promise<OpenBaoStandIn> {
    createNetwork();
    const tokenFile = join(folder, "token");
    writeFileSync(tokenFile, "s.stand-in");
    const tls = certificate(folder, 365);
    const programs = Array.from({ length: Math.ceil(count / CLUSTERS_PER_PROCESS) }, (_, number) => {
      const first = number * CLUSTERS_PER_PROCESS;
      const args = [8200 + 10 * number, first, Math.min(CLUSTERS_PER_PROCESS, count - first), tls.certificate, tls.key];
      return new Program(process.execPath, [PROGRAM, ...args.map(String)], { log: join(folder, "stand-in.log") });
    });
    const standIn = new OpenBaoStandIn(programs, tokenFile, tls.certificate);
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
    const table = (seed: string, number: number) => `[[clusters]]
name = "${names[number]}"
kind = "openbao"
seeds = ["${seed}"]
token_file = ${JSON.stringify(this.tokenFile)}
ca_file = ${JSON.stringify(this.caFile)}
tls_server_name = "raft.example"
`;
    return this.seeds.map(table).join("\n");
  }

  /** Whether `cutOffFifth` affects the cluster with this number, from 0. */
  static isInFifth(number: number): boolean {
    return number % NETWORKS.length === 0;
  }

  /** Drops all packets to every fifth cluster, until the returned function is called. */
  cutOffFifth(): () => void {
    ip(`route delete local ${NETWORKS[0]} dev lo`);
    return () => void ip(`route add local ${NETWORKS[0]} dev lo src ${SOURCE}`);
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
