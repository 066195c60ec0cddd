// The machines of a cluster, as printed commands need them: a service manager that stops and starts the
// members, and a terminal.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, dirname } from "node:path";
import { quorate } from "../console/quorate.ts";
import { tool } from "./tools.ts";

type Service = (command: "stop" | "start", member: string) => Promise<void>;

export class Machines {
  /** More variables of the terminal. */
  environment: Record<string, string> = {};

  private constructor(private readonly manager: Server, private readonly folder: string) {}

  /** @param folder where commands run */
  static async start(folder: string, service: Service): Promise<Machines> {
    const manager = createServer((request, response) => {
      const [, command, member] = request.url!.split("/");
      service(command === "stop" ? "stop" : "start", member!).then(() => response.end(), () => response.writeHead(500).end());
    });
    await once(manager.listen(0, "127.0.0.1").unref(), "listening");
    return new Machines(manager, folder);
  }

  /** The table `hosts` for the cluster before it in Quorate's configuration. */
  table(dataDir: string): string {
    const { port } = this.manager.address() as AddressInfo;
    const call = "fetch(process.argv[1]).then((it) => process.exit(it.ok ? 0 : 1))";
    const command = (verb: string) => JSON.stringify(`node -e '${call}' http://127.0.0.1:${port}/${verb}/{name}`);
    return `
[clusters.hosts]
data_dir = ${JSON.stringify(dataDir)}
stop = ${command("stop")}
start = ${command("start")}
`;
  }

  /** Runs a command in a terminal, because `bao` asks for a key only there. Fails if the command does. */
  async paste(command: string, unsealKey = ""): Promise<void> {
    const programs = [tool("bao"), quorate(), process.execPath].map((program) => dirname(program));
    const env = { ...process.env, ...this.environment, SHELL: "/bin/sh", PATH: [...programs, process.env.PATH].join(delimiter) };
    const terminal = spawn("script", ["--quiet", "--return", "--command", command, "/dev/null"], { cwd: this.folder, env, timeout: 120_000 });
    let output = "";
    terminal.stdout.on("data", (text) => {
      output += text;
      if (output.endsWith("(will be hidden): ")) terminal.stdin.write(`${unsealKey}\n`);
    });
    const [status] = await once(terminal, "close");
    if (status !== 0) throw new Error(`status ${status} of:\n${command}\n${unsealKey === "" ? output : output.replaceAll(unsealKey, "KEY")}`);
  }

  stop() {
    this.manager.close();
  }
}
