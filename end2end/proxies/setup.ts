// A test setup with the console, a real proxy in front, a real OpenID provider and the sign-on service.

import type { IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import { reservePort } from "../clusters/ports.ts";
import { Program, until } from "../clusters/program.ts";
import { quorate, run } from "../console/quorate.ts";
import { OAuth2Proxy } from "./oauth2_proxy.ts";
import { OpenId, CLIENT } from "./provider.ts";
import { certificate, recipe, write, type Values } from "./recipe.ts";

export const HOST = "raft.example";
/** The interval in seconds at which a live page must confirm its session with the proxy: the minimum. */
export const RENEWAL = 5;
const SECRET = "a-proxy-secret-of-the-tests-only";

export interface ProxyFolder {
  folder: string;
  port: number;
  /** The base path: `/quorate`, or empty. */
  mount: string;
  secret: string;
  /** Returns a recipe with this run's values. */
  recipe: (file: string) => string;
  write: (name: string, text: string) => string;
}

/** One of the proxies, and how to start it with its recipe. */
export interface ProxyKind {
  name: string;
  /** The recipe for the console's configuration. */
  console: "trusted-header.toml" | "jwt-header.toml";
  /** Whether the proxy signs users in itself or through a separate service. Decides how tests end a session. */
  signIn: "service" | "proxy";
  start: (place: ProxyFolder) => Program;
  /** Headers that would sign an attacker in as root if the proxy forwarded them and the console trusted them. */
  forged: string[];
}

export class ProxySetup {
  private constructor(
    readonly kind: ProxyKind,
    readonly port: number,
    readonly mount: string,
    /** The address for browsers, without a trailing slash. */
    readonly address: string,
    readonly openId: OpenId,
    readonly signOnService: OAuth2Proxy | undefined,
    readonly token: string,
    /** The file with the certificate of the proxy. */
    readonly certificate: string,
    private readonly programs: Program[],
  ) {}

  static async start(kind: ProxyKind, folder: string, mount = "/quorate"): Promise<ProxySetup> {
    const [port, inner] = [await reservePort(), await reservePort()];
    const outside = `https://${HOST}:${port}`;
    const openId = await OpenId.start([`${outside}/oauth2/callback`, `${outside}/quorate-sso`]);
    const signOnService = kind.signIn === "service" ? await OAuth2Proxy.start(outside, openId.issuer, folder) : undefined;
    const { certificate: cert, key } = certificate(folder);
    const values: Values = {
      "/etc/ssl/raft.example.pem": cert,
      "/etc/ssl/raft.example.key": key,
      "/run/secrets/quorate-proxy": write(folder, "proxy-secret", SECRET),
      "/var/lib/quorate": join(folder, "data"),
      "127.0.0.1:7878": `127.0.0.1:${inner}`,
      "127.0.0.1:4180": signOnService?.address ?? "127.0.0.1:1",
      "https://raft.example": outside,
      "https%3A%2F%2Fraft.example": encodeURIComponent(outside),
      "https://sso.example": openId.issuer,
      "[server]\n": `[server]\nstream_renewal = "${RENEWAL}s"\n`,
    };
    const clusters = `\n[[clusters]]\nname = "blue"\nkind = "simulated"\n`;
    const config = write(folder, "quorate.toml", recipe(kind.console, values, mount) + clusters);
    const console = new Program(quorate(), ["serve", "--config", config], { log: join(folder, "console.log") });
    const programs = [console];
    try {
      const consoleEnded = endOf(console);
      await until("the console is ready", async () => {
        consoleEnded("the console", folder);
        try {
          return (await fetch(`http://127.0.0.1:${inner}/readyz`)).ok ? true : undefined;
        } catch {
          return undefined;
        }
      }, { timeout: 90_000 });
      const lines = run("token", "create", "program", "--role", "admin", "--config", config);
      const place: ProxyFolder = {
        folder,
        port,
        mount,
        secret: SECRET,
        recipe: (file) => recipe(file, values, mount),
        write: (name, text) => write(folder, name, text),
      };
      const proxy = kind.start(place);
      programs.push(proxy);
      const proxyEnded = endOf(proxy);
      const setup = new ProxySetup(kind, port, mount, `${outside}${mount}`, openId, signOnService, lines.at(-1)!, cert, programs);
      await until(`${kind.name} answers`, async () => {
        proxyEnded(kind.name, folder);
        try {
          return (await setup.request("/api/v1/clusters")).status === 401 ? true : undefined;
        } catch {
          return undefined;
        }
      }, { timeout: 90_000, every: 200 });
      return setup;
    } catch (error) {
      await stop(programs, openId, signOnService);
      throw error;
    }
  }

  /** Sends an HTTP/1.1 request through the proxy, from 127.0.0.2; does not follow redirects. */
  async request(path: string, options: RequestOptions = {}): Promise<HttpResponse> {
    const response = await this.open(path, options);
    response.setEncoding("utf8");
    let body = "";
    for await (const piece of response) body += piece;
    return { status: response.statusCode ?? 0, headers: response.headers, body };
  }

  /** The same, but returns as soon as the response headers have arrived. */
  open(path: string, { method = "GET", headers = {}, body }: RequestOptions = {}): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const request = httpsRequest(
        {
          host: "127.0.0.1",
          localAddress: "127.0.0.2",
          port: this.port,
          path: `${this.mount}${path}`,
          method,
          servername: HOST,
          headers: { host: `${HOST}:${this.port}`, ...headers },
          // The certificate is self-signed.
          rejectUnauthorized: false,
          agent: false,
          timeout: 60_000,
        },
        resolve,
      );
      request.on("error", reject);
      request.on("timeout", () => request.destroy(new Error(`${path}: no answer`)));
      request.end(body);
    });
  }

  /** Calls the REST API with a token, like a program. */
  async rest(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<HttpResponse> {
    return this.request(`/api/v1${path}`, {
      method,
      headers: { authorization: `Bearer ${this.token}`, "content-type": "application/json", ...headers },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
  }

  /** Ends all sessions of the sign-on service. */
  async expire() {
    await this.signOnService?.expire();
  }

  async stop(): Promise<void> {
    await stop(this.programs, this.openId, this.signOnService);
  }
}

export interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string;
}

export interface HttpResponse {
  status: number;
  headers: IncomingMessage["headers"];
  body: string;
}

/** Returns a function that throws once the program has ended. */
function endOf(program: Program): (name: string, folder: string) => void {
  let over = false;
  void program.ended.then(() => (over = true));
  return (name, folder) => {
    if (over) throw new Error(`${name} ended at once; its log is in ${folder}`);
  };
}

async function stop(programs: Program[], openId: OpenId, signOnService: OAuth2Proxy | undefined) {
  await Promise.all(programs.map((program) => program.stop()));
  await Promise.all([openId.stop(), signOnService?.stop()]);
}

export { CLIENT };
