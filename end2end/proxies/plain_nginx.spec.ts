// Quorate with its own accounts, behind an nginx that only adds TLS.

import { mkdirSync } from "node:fs";
import { expect, test } from "@playwright/test";
import { reservePort } from "../clusters/ports.ts";
import { until } from "../clusters/program.ts";
import { ConsoleServer } from "../console/server.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { startNginx } from "./kinds.ts";
import { certificate, recipe } from "./recipe.ts";
import { HOST } from "./setup.ts";

test("local accounts and live pages work behind nginx", { tag: "@full" }, async ({ page }, info) => {
  const folder = info.outputPath("plain");
  mkdirSync(folder, { recursive: true });
  const port = await reservePort();
  const clusters = `[[clusters]]\nname = "blue"\nkind = "simulated"`;
  const server = await ConsoleServer.start(folder, clusters, `https://${HOST}:${port}`);
  const { certificate: cert, key } = certificate(folder);
  const values = {
    "/etc/ssl/raft.example.pem": cert,
    "/etc/ssl/raft.example.key": key,
    "127.0.0.1:7878": new URL(server.address).host,
    "listen 443 ": `listen 127.0.0.1:${port} `,
  };
  const nginx = startNginx(folder, recipe("nginx/plain.conf", values, ""));
  try {
    const link = server.newLink("operator-1", "operator");
    await until("nginx answers", async () => ((await page.goto(link).catch(() => null))?.ok() ? true : undefined));
    await page.getByRole("button", { name: "Sign in" }).click();
    await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
    await page.goto(`${server.outside}/clusters/blue`);
    const cluster = new ClusterPage(page);
    await cluster.waitUntilLive();
    await expect(cluster.leaderRow).toHaveCount(1);
  } finally {
    await Promise.all([nginx.stop(), server.stop()]);
  }
});
