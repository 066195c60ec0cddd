// The console under a base path of a shared host, behind a reverse proxy.

import { mkdirSync } from "node:fs";
import { expect, test } from "../console/fixtures.ts";
import { Proxy } from "../console/proxy.ts";
import { ConsoleServer } from "../console/server.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { signOut } from "../pages/frame.ts";

for (const strip of [true, false]) {
  test(`works under a base path that the proxy ${strip ? "removes" : "keeps"}`, { tag: "@full" }, async ({ ownDemo, signedIn }, info) => {
    const demo = await ownDemo();
    const proxy = await Proxy.listen("/quorate");
    const folder = info.outputPath("console");
    mkdirSync(folder, { recursive: true });
    const seeds = [...demo.nodes.values()].filter((node) => !node.spare).map((node) => node.address);
    const clusters = `[[clusters]]\nname = "raft"\nkind = "agent"\nseeds = ${JSON.stringify(seeds)}\ntoken_file = ${JSON.stringify(demo.tokenFile)}`;
    const served = await ConsoleServer.start(folder, clusters, proxy.address);
    proxy.forward(served.address, { strip });
    try {
      const link = served.newLink("ada", "admin");
      expect(link.startsWith(`${proxy.address}/`), link).toBe(true);
      const page = await signedIn({ address: proxy.address, link });
      await expect(page.getByRole("heading", { level: 1, name: "Fleet" })).toBeVisible();

      // A link, the event stream, and parts loaded later.
      await page.getByRole("main").locator('a[href$="/quorate/clusters/raft"]').first().click();
      await expect(page).toHaveURL(`${proxy.address}/clusters/raft`);
      const cluster = new ClusterPage(page);
      await cluster.waitUntilLive();
      await expect(cluster.leaderRow).toHaveCount(1);
      const rail = page.getByRole("navigation", { name: "Main" });
      for (const [name, path] of [["Issues", "issues"], ["Changes", "changes"], ["Audit", "audit"], ["Access", "access"]] as const) {
        await rail.getByRole("link", { name }).click();
        await expect(page.getByRole("heading", { level: 1 })).toHaveText(new RegExp(name));
        await expect(page).toHaveURL(`${proxy.address}/${path}`);
      }
      await page.goBack();
      await expect(page).toHaveURL(`${proxy.address}/audit`);

      // Only the console handles paths, so the rest is the same in both cases.
      if (!strip) return;

      // A change, and its audit entry.
      await cluster.open(proxy.address, "raft");
      await cluster.openDialog("Take snapshot");
      await cluster.confirmChange("Take snapshot", "Before the proxy is changed");
      const { intent } = await cluster.closeAndReadEntries();
      await page.goto(`${proxy.address}/audit/${intent}`);
      await expect(page.getByRole("main")).toContainText("Before the proxy is changed");

      // Sign out, and in again.
      await signOut(page);
      await expect(page).toHaveURL(new RegExp(`^${proxy.address}/sign-in`));
      await page.goto(`${proxy.address}/clusters/raft`);
      await expect(page).toHaveURL(new RegExp(`^${proxy.address}/sign-in\\?`));
      await page.getByLabel("Name").fill("ada");
      await page.getByLabel("Password").fill("not the one");
      await page.getByLabel("Password").press("Enter");
      await expect(page.getByText("Name or password is wrong.")).toBeVisible();
      await expect(page).toHaveURL(new RegExp(`^${proxy.address}/sign-in`));
    } finally {
      expect.soft(proxy.outsidePaths.filter((path) => path !== "/favicon.ico"), "requests outside the base path").toEqual([]);
      await served.stop();
      await proxy.stop();
    }
  });
}
