// The console's resource usage while no page is open, and its response time.

import { expect } from "../console/fixtures.ts";
import { test } from "./fixtures.ts";
import { growth, memory, processorTime, settle } from "./observe.ts";
import { percentile, report } from "./report.ts";

const READ_SECONDS = 5;
const READERS = 8;

test("memory and processor with three clusters, and reads a second", async ({ demo, countedConsole }) => {
  const seeds = JSON.stringify([...demo.nodes.values()].filter((node) => !node.spare).map((node) => node.address));
  const clusters = ["one", "two", "three"]
    .map((name) => `[[clusters]]\nname = "${name}"\nkind = "agent"\nread_only = true\nseeds = ${seeds}\ntoken_file = ${JSON.stringify(demo.tokenFile)}\n`)
    .join("\n");
  const { server } = await countedConsole(clusters);
  await settle();
  const rest = server.rest("viewer");
  // Check that the console really polls the clusters, because an idle one would be cheap too.
  for (const name of ["one", "two", "three"]) {
    expect(await rest.get(`/clusters/${name}`)).toMatchObject({ leader: { status: "agreed" }, quorum: { answering: 3 } });
  }
  const { processor } = await growth({ processor: () => processorTime(server.pid) });
  report("three clusters, no page open: memory of the console", memory(server.pid), "MB");
  report("three clusters, no page open: processor time of the console", processor * 100, "% of a core");

  const took: number[] = [];
  const end = performance.now() + READ_SECONDS * 1_000;
  const reader = async () => {
    while (performance.now() < end) {
      const began = performance.now();
      await rest.get("/clusters/one");
      took.push(performance.now() - began);
    }
  };
  await Promise.all(Array.from({ length: READERS }, reader));
  report(`REST reads of one cluster, ${READERS} at once`, took.length / READ_SECONDS, "a second");
  report(`REST reads of one cluster, ${READERS} at once: p95`, percentile(took, 0.95), "ms");
});
