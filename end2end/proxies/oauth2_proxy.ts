// The real oauth2-proxy, started as documented in docs/proxies/README.md.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { reservePort } from "../clusters/ports.ts";
import { Program, until } from "../clusters/program.ts";
import { tool } from "../clusters/tools.ts";
import { CLIENT } from "./provider.ts";

export class OAuth2Proxy {
  private constructor(
    private program: Program,
    private readonly port: number,
    private readonly launch: () => Program,
  ) {}

  /** @param outside the proxy's address for browsers, without a trailing slash */
  static async start(outside: string, issuer: string, folder: string): Promise<OAuth2Proxy> {
    const port = await reservePort();
    const launch = () =>
      new Program(
        tool("oauth2-proxy"),
        [
          "--reverse-proxy",
          "--set-xauthrequest",
          "--upstream=static://202",
          `--http-address=127.0.0.1:${port}`,
          "--provider=oidc",
          `--oidc-issuer-url=${issuer}`,
          `--client-id=${CLIENT.id}`,
          `--redirect-url=${outside}/oauth2/callback`,
          "--scope=openid profile groups",
          "--oidc-groups-claim=groups",
          // The test users have no email addresses.
          "--oidc-email-claim=sub",
          "--email-domain=*",
          "--code-challenge-method=S256",
          "--skip-provider-button",
          "--cookie-name=__Host-oauth2",
        ],
        {
          log: join(folder, "oauth2-proxy.log"),
          env: {
            OAUTH2_PROXY_CLIENT_SECRET: CLIENT.secret,
            // A new secret for each start, which ends earlier sessions.
            OAUTH2_PROXY_COOKIE_SECRET: randomBytes(16).toString("hex"),
          },
        },
      );
    const proxy = new OAuth2Proxy(launch(), port, launch);
    await proxy.ready();
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Ends all sessions. */
  async expire() {
    await this.program.stop();
    this.program = this.launch();
    await this.ready();
  }

  async stop(): Promise<void> {
    await this.program.stop();
  }

  private async ready() {
    await until("oauth2-proxy answers", async () => {
      try {
        return (await fetch(`http://${this.address}/ping`)).ok ? true : undefined;
      } catch {
        return undefined;
      }
    }, { timeout: 90_000 });
  }
}
