// An open page says whether Quorate or only its PostgreSQL is away, also behind the documented nginx, and recovers.

import { copyFileSync, mkdirSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { reservePort } from "../clusters/ports.ts";
import { Program, until } from "../clusters/program.ts";
import { debugProgram } from "../clusters/tools.ts";
import { chromium } from "../console/chromium.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import { quorate, run } from "../console/quorate.ts";
import { liveStatus } from "../pages/frame.ts";
import { startNginx } from "../proxies/kinds.ts";
import { certificate, recipe, write } from "../proxies/recipe.ts";

// The option of a context does not apply to shared workers.
test.use({ launchOptions: { ...chromium.launchOptions, args: [...chromium.launchOptions.args, "--ignore-certificate-errors"] } });

async function expectOutage(page: Page, status: string, notice: string) {
  await expect(page.locator(".live")).toHaveText(new RegExp(`^${status}, updated .+ ago`));
  await expect(page.getByRole("alert")).toContainText(notice);
  await expect(page.getByRole("main")).toContainText("Tolerates");
  await expect(page.getByRole("main")).not.toHaveCSS("opacity", "1");
}

async function expectLive(page: Page) {
  await expect(liveStatus(page)).toBeVisible({ timeout: 60_000 });
  await expect(page.getByRole("alert")).toHaveCount(0);
}

for (const isProxied of [false, true]) {
  test(`an open page names what is away${isProxied ? ", behind nginx" : ""}`, { tag: "@full" }, async ({ signedIn, browserErrors }, info) => {
    browserErrors.expect(/ERR_CONNECTION|ERR_INCOMPLETE|status of 50[23]/);
    const folder = folderOf(info.outputPath(), "site");
    const [first, second, outside] = [await reservePort(), await reservePort(), await reservePort()];
    const address = isProxied ? `https://127.0.0.1:${outside}` : `http://127.0.0.1:${first}`;
    const postgres = new Program(debugProgram("examples/fixture"), ["postgresql"], { log: join(folder, "postgresql.log") });
    const programs = [postgres];
    try {
      const urlFile = await postgres.until("the database", (lines) => lines[0]);
      const config = (port: number) =>
        write(
          folder,
          `${port}.toml`,
          `[server]\nlisten = "127.0.0.1:${port}"\nexternal_url = "${address}/"\ndata_dir = "${folder}/${port}"
[database]\nurl_file = "${urlFile}"
[[clusters]]\nname = "sim"\nkind = "simulated"\n`,
        );
      const serve = (port: number) => {
        programs.unshift(new Program(quorate(), ["serve", "--config", config(port)], { log: join(folder, `console-${programs.length}.log`) }));
        return programs[0]!;
      };
      const ready = (port: number) =>
        until("the instance is ready", () => fetch(`http://127.0.0.1:${port}/readyz`).then(({ ok }) => ok || undefined, () => undefined));
      if (isProxied) {
        const tls = certificate(folder);
        const values = {
          "10.0.0.11:7878": `127.0.0.1:${first}`,
          "10.0.0.12:7878": `127.0.0.1:${second}`,
          "listen 443": `listen 127.0.0.1:${outside}`,
          "/etc/ssl/raft.example.pem": tls.certificate,
          "/etc/ssl/raft.example.key": tls.key,
        };
        programs.unshift(startNginx(folder, recipe("nginx/standby.conf", values, "")));
      }
      let instance = serve(first);
      await ready(first);
      const [link] = /\S+\/sign-in\/link\/\S+/.exec(run("user", "add", "ada", "--role", "admin", "--config", config(first)).join("\n"))!;
      const page = await signedIn({ address, link }, { ignoreHTTPSErrors: true });
      await expectLive(page);

      postgres.writeLine("stop");
      await expectOutage(page, "Database unavailable", "Quorate is running, but cannot use its database");
      await page.screenshot({ path: info.outputPath("database-away.png") });
      postgres.writeLine("start");
      await expectLive(page);

      await instance.stop();
      if (isProxied) await expectOutage(page, "Quorate not ready", "The proxy finds no ready instance");
      else {
        // What a simple proxy responds in place of a stopped Quorate.
        const gateway = createServer((_, response) => response.writeHead(502, { connection: "close" }).end("<h1>Bad Gateway</h1>"));
        gateway.listen(first, "127.0.0.1");
        await expectOutage(page, "Quorate unreachable", "Quorate does not respond").finally(() => gateway.close().closeAllConnections());
      }

      await test.step("an instance that starts without its database is no ordinary standby", async () => {
        postgres.writeLine("stop");
        instance = serve(first);
        await expectOutage(page, "Database unavailable", "check PostgreSQL");
        postgres.writeLine("start");
        await expectLive(page);
      });

      // nginx sends no page to a standby.
      if (!isProxied) {
        await instance.stop();
        mkdirSync(`${folder}/${second}`, { mode: 0o700 });
        copyFileSync(`${folder}/${first}/audit.key`, `${folder}/${second}/audit.key`);
        const other = serve(second);
        await ready(second);
        serve(first);
        await expectOutage(page, "Quorate on standby", "is a standby");
        await other.stop();
        await expectLive(page);
      }
      await page.context().close();
    } finally {
      for (const program of programs) await program.stop();
    }
  });
}
