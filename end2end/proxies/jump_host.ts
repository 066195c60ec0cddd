// A terminal on another machine than the browser: its commands reach the proxy from 127.0.0.2.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { Program } from "../clusters/program.ts";
import { quorate } from "../console/quorate.ts";

export class JumpHost {
  private readonly programs: Program[] = [];

  private constructor(
    private readonly folder: string,
    private readonly tunnel: Server,
  ) {}

  /** No resolver knows the name of the proxy, so a tunnel leads to its port. TLS ends at the proxy. */
  static async start(folder: string, port: number): Promise<JumpHost> {
    const tunnel = createServer().on("connect", (_request, client) => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(client, connect({ host: "127.0.0.1", port, localAddress: "127.0.0.2" }), client, () => {});
    });
    await once(tunnel.listen(0, "127.0.0.1"), "listening");
    return new JumpHost(folder, tunnel);
  }

  spawn(...args: string[]): Program {
    const proxy = `http://127.0.0.1:${(this.tunnel.address() as AddressInfo).port}`;
    const env = { XDG_CONFIG_HOME: this.folder, HTTPS_PROXY: proxy, NO_PROXY: "" };
    const program = new Program(quorate(), args, { log: join(this.folder, "terminal.log"), env });
    this.programs.push(program);
    return program;
  }

  /** Returns the command's stdout. */
  async run(...args: string[]): Promise<string> {
    const program = this.spawn(...args);
    await program.ended;
    return program.lines.join("\n");
  }

  token(): string {
    return JSON.parse(readFileSync(join(this.folder, "quorate/logins.json"), "utf8"))[0].token;
  }

  async stop() {
    await Promise.all(this.programs.map((program) => program.stop()));
    this.tunnel.close();
  }
}
