// Hundreds of clusters and thousands of groups: the page holds only the rows that are read, and they stay live.

import { clusterNames, simulatedClusters, transferLeadership, untilAllAreHealthy } from "../bench/clusters.ts";
import { GroupHosts } from "../clusters/group_hosts.ts";
import { until } from "../clusters/program.ts";
import { expect, folderOf, test } from "../console/fixtures.ts";
import { Rest } from "../console/quorate.ts";
import { liveStatus } from "../pages/frame.ts";

const CLUSTERS = 300;
const GROUPS = 10_000;

test("a fleet of 300 clusters loads rows while it scrolls", { tag: "@full" }, async ({ ownConsole, signedIn }) => {
  const served = await ownConsole(simulatedClusters(CLUSTERS));
  const rest = Rest.withRole(served.address, "operator", ["--config", served.config]);
  await untilAllAreHealthy(rest, CLUSTERS);
  const page = await signedIn(served);
  await expect(liveStatus(page)).toBeVisible();
  const rows = page.getByRole("main").locator("tbody").getByRole("row");
  const before = await rows.count();
  expect(before).toBeGreaterThan(10);
  expect(before).toBeLessThan(100);

  const name = clusterNames(CLUSTERS).at(-1)!;
  const last = rows.filter({ hasText: name });
  await until("the last row", async () => {
    await page.mouse.wheel(0, 3_000);
    return (await last.count()) > 0 ? true : undefined;
  });
  await last.scrollIntoViewIfNeeded();
  await expect(last).toContainText(await transferLeadership(rest, name), { timeout: 30_000 });

  const unscripted = await signedIn(served, { javaScriptEnabled: false });
  await unscripted.getByRole("link", { name: "Show more" }).click();
  await expect(unscripted.getByRole("main").locator("tbody").getByRole("row")).toHaveCount(CLUSTERS);
});

test("a list of 10,000 groups is read page by page", { tag: "@full" }, async ({ ownConsole, signedIn }, info) => {
  const hosts = await GroupHosts.start(GROUPS);
  const served = await ownConsole(hosts.table("orders", folderOf(info.outputPath(), "hosts")));
  const rest = Rest.withRole(served.address, "viewer", ["--config", served.config]);
  await until("all groups are healthy", async () => ((await rest.get("/clusters/orders")).classes?.ok === GROUPS ? true : undefined));

  const page = await signedIn(served);
  await page.goto(`${served.address}/clusters/orders/groups`);
  await expect(liveStatus(page)).toBeVisible();
  const names = page.getByRole("table", { name: "Groups", exact: true }).getByRole("rowheader");
  await expect(names).toHaveCount(100);
  await page.getByRole("link", { name: "Next page" }).click();
  await expect(names.first()).toHaveText(hosts.name(100));
  const row = page.getByRole("row").filter({ hasText: hosts.name(150) });
  await expect(row).toContainText(hosts.elect(150), { timeout: 30_000 });
  hosts.stop();
});
