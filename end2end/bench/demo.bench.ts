// What the demo's nodes cost while nothing happens. The aim is less than a tenth of a core for all of them.

import { expect } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";
import { test } from "./fixtures.ts";
import { growth, processorTime, settle } from "./observe.ts";
import { report } from "./report.ts";

test("processor time of the idle demo", async ({ ownDemo, signedIn }) => {
  const demo = await ownDemo();
  const pids = [...demo.nodes.values()].map(({ pid }) => pid);
  const measure = async (situation: string) => {
    await settle();
    const { nodes, server } = await growth({
      nodes: () => pids.reduce((sum, pid) => sum + processorTime(pid), 0),
      server: () => processorTime(demo.pid),
    });
    // Nodes without a leader would be cheap too.
    expect(await demo.leader()).toBeDefined();
    report(`idle demo, ${situation}: processor time of its ${pids.length} nodes`, nodes * 100, "% of a core");
    report(`idle demo, ${situation}: processor time of its console`, server * 100, "% of a core");
  };

  await measure("no page open");
  await new ClusterPage(await signedIn(demo)).open(demo.address, "demo");
  await measure("page open");
});
