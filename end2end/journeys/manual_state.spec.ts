import { expect, test } from "../console/fixtures.ts";
import { ClusterPage } from "../pages/cluster.ts";

test.describe("manual state", () => {
  for (const scripts of [true, false]) {
    test(`can be set and removed with scripts ${scripts ? "on" : "off"}`, { tag: "@full" }, async ({ demo, signedIn }) => {
      const page = await signedIn(demo, { javaScriptEnabled: scripts });
      const inspected = `${demo.address}/clusters/demo?member=node-4`;
      await page.goto(inspected);
      if (scripts) await new ClusterPage(page).waitUntilLive();
      const inspector = page.getByRole("region", { name: "node-4" });

      await inspector.getByText("Override state…").click();
      await inspector.getByLabel("Reason").fill("its disk is being replaced");
      await inspector.getByLabel("Duration").selectOption("4 hours");
      await inspector.getByRole("button", { name: "Save" }).click();
      await expect(page).toHaveURL(inspected);
      await expect(inspector.getByText(/^admin until .* UTC: its disk is being replaced$/)).toBeVisible();

      await inspector.getByText("Change override…").click();
      await inspector.getByLabel("Duration").selectOption("Remove override now");
      await inspector.getByRole("button", { name: "Save" }).click();
      await expect(inspector.getByText("Override state…")).toBeVisible();
      await expect(inspector.getByText(/its disk is being replaced/)).toHaveCount(0);

      await page.goto(`${demo.address}/audit?q=`);
      await expect(page.getByText(/The state of node-4 on demo was overridden until/).first()).toBeVisible();
    });
  }

  test("shows why it was not saved", { tag: "@full" }, async ({ demo, signedIn }) => {
    const page = await signedIn(demo);
    await page.goto(`${demo.address}/clusters/demo?member=node-4`);
    await new ClusterPage(page).waitUntilLive();
    const inspector = page.getByRole("region", { name: "node-4" });
    await inspector.getByText("Override state…").click();
    await inspector.getByLabel("Reason").fill("   ");
    await inspector.getByRole("button", { name: "Save" }).click();
    await expect(inspector.getByRole("alert")).toContainText("Not saved");
  });
});
