// The program under test, its command line and its REST API.

import { execFileSync } from "node:child_process";
import { debugProgram } from "../clusters/tools.ts";

/** The debug build, unless QUORATE_TEST_PROGRAM is set. */
export function quorate(): string {
  return process.env.QUORATE_TEST_PROGRAM ?? debugProgram("quorate");
}

/** Runs one command and returns its output lines. */
export function run(...args: string[]): string[] {
  const out = execFileSync(quorate(), args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"], timeout: 20_000 });
  return out.trim().split("\n");
}

/** A client of the REST API with its own token. */
export class Rest {
  constructor(private readonly address: string, private readonly token: string) {}

  /** @param where `--data DIR` or `--config FILE` */
  static withRole(address: string, role: string, where: string[]): Rest {
    const lines = run("token", "create", `journey-${role}`, "--role", role, ...where);
    return new Rest(address, lines[lines.length - 1]!);
  }

  /** The variables for `quorate ctl`. */
  get environment(): Record<string, string> {
    return { QUORATE_URL: this.address, QUORATE_TOKEN: this.token };
  }

  async get(path: string): Promise<any> {
    return this.call("GET", path);
  }

  async post(path: string, body: unknown): Promise<any> {
    return this.call("POST", path, JSON.stringify(body));
  }

  private async call(method: string, path: string, body?: string): Promise<any> {
    const response = await fetch(`${this.address}/api/v1${path}`, {
      method,
      headers: { authorization: `Bearer ${this.token}`, "content-type": "application/json" },
      body,
      signal: AbortSignal.timeout(5_000),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response.json();
  }
}
