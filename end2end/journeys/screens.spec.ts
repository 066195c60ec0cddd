// Screenshots of real etcd clusters on good and bad days, with short and with long names. They are in the output
// folder of each test: look at them after a change of the layout.

import { Etcd } from "../clusters/etcd.ts";
import { expect, test } from "../console/fixtures.ts";
import { checkScreens, screenFaults } from "../console/screens.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { PlanPage } from "../pages/plan.ts";

/** Long enough for a busy machine. */
const LONG = { timeout: 60_000 };

const POLICY = `[clusters.policy]
mode = "propose"
voters = 3
replace_after = "5s"`;

/** Each returns the start of a name, which one digit completes. Zones have no hyphen at which a line could break. */
const NAMINGS: Record<string, (kind: string) => string> = {
  "short names": (kind) => `${kind}-`,
  "names of 60 characters": (kind) => kind.padEnd(59, kind === "zone" ? "_europe_west" : "-payments-production-europe-west"),
};

const started: Etcd[] = [];
test.afterEach(() => Promise.all(started.splice(0).map((etcd) => etcd.stop())));

/** A cluster whose members each have a host and a zone. The fourth member is the spare one. */
async function startCluster(number: number, stem: (kind: string) => string) {
  const name = `${stem("keys")}${number}`;
  const address = (at: number) => `127.0.${number}.${at}`;
  const member = (at: number) => `${stem("etcd")}${at}`;
  const host = (at: number) => `${stem(`rack${number}`)}${at}`;
  const etcd = await Etcd.start(test.info().outputPath(`etcd-${number}`), [], stem("etcd"), address);
  started.push(etcd);
  const all = [1, 2, 3, 4];
  const hosts = all.map((at) => `[[hosts]]\nname = "${host(at)}"\naliases = ["${address(at)}"]`);
  const zones = all.map((at) => `${member(at)} = "${stem("zone")}${Math.min(at, 3)}"`);
  const tables = [...hosts, etcd.table(name), `zones = { ${zones.join(", ")} }`].join("\n");
  return { etcd, name, path: `/clusters/${name}`, member, host, tables };
}

for (const [naming, stem] of Object.entries(NAMINGS)) {
  test(`pages with ${naming}`, { tag: "@full" }, async ({ ownConsole, signedIn }) => {
    test.setTimeout(600_000);
    const [failing, maintained, restarting] = await Promise.all([startCluster(1, stem), startCluster(2, stem), startCluster(3, stem)]);
    await failing.etcd.addLearner();
    const served = await ownConsole([failing.tables, POLICY, maintained.tables, restarting.tables].join("\n"));
    const page = await signedIn(served, { viewport: { width: 1440, height: 900 } });
    page.setDefaultTimeout(LONG.timeout);
    const cluster = new ClusterPage(page);
    const banner = page.locator(".banner:not(dialog *)");

    const open = async (path: string) => {
      expect((await page.goto(`${served.address}${path}`))?.status(), path).toBe(200);
      await cluster.waitUntilLive();
    };
    const openHealthy = async (path: string) => {
      await open(path);
      await expect(cluster.summary).toContainText("Tolerates 1 failure", LONG);
    };
    /** Checks the open page of a cluster, and then the other pages. */
    const check = async (state: string, others: Record<string, string> = {}) => {
      await checkScreens(page, `${state}-cluster`);
      for (const [name, path] of Object.entries(others)) {
        await open(path);
        await checkScreens(page, `${state}-${name}`);
      }
    };

    await test.step("healthy", async () => {
      await openHealthy(failing.path);
      await expect(cluster.row(failing.member(4))).toContainText(/in sync/i, LONG);
      await cluster.change("Take snapshot");
      await check("healthy", { fleet: "/", readiness: `${failing.path}/readiness` });
    });

    await test.step("maintenance", async () => {
      await openHealthy(maintained.path);
      const dialog = await cluster.openDialog("Maintenance", maintained.member(2));
      await expect(dialog.getByText("Ready", { exact: true })).toBeVisible(LONG);
      await dialog.getByLabel(/^Reason/).fill("Kernel update");
      await checkScreens(page, "maintenance-dialog");
      await dialog.getByRole("button", { name: "Start", exact: true }).click();
      await expect(banner).toContainText(/in maintenance/i, LONG);
      await maintained.etcd.kill(maintained.member(2));
      await expect(cluster.row(maintained.member(2))).toContainText("Unreachable", LONG);
      await check("maintenance");
    });

    await test.step("running plan", async () => {
      await openHealthy(restarting.path);
      await cluster.openDialog("Rolling restart");
      const plan = await PlanPage.start(page, "Kernel update");
      await expect(plan.sentence).toContainText("Waiting for you:", LONG);
      await checkScreens(page, "running-plan");
      await open(restarting.path);
      await expect(banner).toContainText(/restart/i);
      await check("running");
    });

    await test.step("dead voter with a proposed plan", async () => {
      await failing.etcd.kill(failing.member(3));
      await open(failing.path);
      const plan = await page.getByRole("link", { name: "Review plan" }).getAttribute("href");
      const member = await cluster.row(failing.member(3)).getByRole("rowheader").getByRole("link").first().getAttribute("href");
      await check("dead-voter", { plan: plan!, member: `${failing.path}${member}`, host: `/hosts/${failing.host(3)}` });
      await expect(banner.getByRole("link", { name: "Review plan" })).toHaveAttribute("href", plan!);
      for (const path of ["/", "/issues"]) {
        await open(path);
        await expect(page.locator("main .button-primary"), path).toHaveAttribute("href", plan!);
      }
    });

    await test.step("no quorum", async () => {
      await failing.etcd.kill(failing.member(2));
      await open(failing.path);
      await expect(cluster.summary).toContainText("No quorum", LONG);
      await expect(cluster.row(failing.member(1))).toContainText("Running, no leader", LONG);
      await check("no-quorum", { fleet: "/", hosts: "/hosts", issues: "/issues", changes: "/changes" });
      await open("/issues");
      await expect(page.locator("main")).not.toContainText("plan confirm");
    });

    await test.step("the records of the day", async () => {
      for (const name of ["snapshots", "activity", "audit"]) {
        await open(`/${name}`);
        await expect(page.locator("main")).toContainText(failing.name);
        await checkScreens(page, name);
      }
    });

    await test.step("a small fleet has cards", async () => {
      const small = await signedIn(await ownConsole([maintained.tables, restarting.tables].join("\n")));
      await expect(small.getByRole("rowheader")).toHaveCount(6, LONG);
      await checkScreens(small, "small-fleet");
    });
  });
}

test("the checks find each kind of fault", { tag: "@full" }, async ({ page }) => {
  const faultsOf = async (name: string, content: string) => {
    await page.setContent(`<!doctype html><html lang="en"><title>Sample</title>
      <style>div { width: 200px; border: 1px solid } button { padding: 12px }</style><main><h1>Sample</h1>${content}</main>`);
    return screenFaults(page, name);
  };
  const word = "w".repeat(60);
  const button = `<button class="button-primary">Replace</button>`;

  const correct = `<div style="overflow: hidden; text-overflow: ellipsis">${word}</div>
    <div class="banner"><p>10.0.0.1 is down. n2 leads.</p>${button}<details><summary>Details</summary><p>One. Two.</p></details></div>`;
  expect(await faultsOf("correct", correct)).toEqual([]);

  const faults = await faultsOf("faulty", `<div class="wide">${word}</div>
    <div style="width: 30px; overflow-wrap: anywhere">${word}</div>
    <div class="cut" style="overflow: hidden">${word}</div>
    <div class="banner"><p>n1 is down</p><p>n2 leads. n3 follows.</p>${button}</div>
    <div class="banner">${button}</div>
    <style>@media (prefers-color-scheme: dark) { h1 { color: #eee; background: #fff } }</style>
    <div class="low" style="height: 4px">Text</div>`);
  const expected = ["leaves div.wide", "leaves div.cut", "is squeezed", "leaves div.low", "390 px: the page scrolls sideways", "3 sentences", "2 banners", "2 main buttons", "color-contrast"];
  for (const fault of expected) expect(faults).toContainEqual(expect.stringContaining(fault));
});
