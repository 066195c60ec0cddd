// Step-up authentication: the console requires a passkey before it removes a member. The browser simulates the
// authenticator. The cluster is the demo's; the console has its own configuration.

import { mkdirSync } from "node:fs";
import type { CDPSession, Page } from "@playwright/test";
import { checkAccessibility } from "../console/accessibility.ts";
import { expect, test } from "../console/fixtures.ts";
import { ConsoleServer } from "../console/server.ts";
import { ClusterPage } from "../pages/cluster.ts";

/** The browser's virtual authenticator, with automatic user presence. */
class VirtualAuthenticator {
  private constructor(private readonly session: CDPSession, private readonly authenticatorId: string) {}

  static async in(page: Page): Promise<VirtualAuthenticator> {
    const session = await page.context().newCDPSession(page);
    await session.send("WebAuthn.enable");
    const { authenticatorId } = await session.send("WebAuthn.addVirtualAuthenticator", {
      options: {
        protocol: "ctap2",
        transport: "internal",
        hasResidentKey: true,
        hasUserVerification: true,
        isUserVerified: true,
        automaticPresenceSimulation: true,
      },
    });
    return new VirtualAuthenticator(session, authenticatorId);
  }

  /** Sets whether the user verification, such as a fingerprint, succeeds. */
  async setUserVerified(isUserVerified: boolean) {
    await this.session.send("WebAuthn.setUserVerified", { authenticatorId: this.authenticatorId, isUserVerified });
  }
}

test("removing a member requires a passkey", { tag: "@full" }, async ({ ownDemo, signedIn, browserErrors }, info) => {
  test.setTimeout(240_000);
  const demo = await ownDemo();
  const seeds = [...demo.nodes.values()].map((node) => node.address);
  const folder = info.outputPath("console");
  mkdirSync(folder, { recursive: true });
  // Passkeys are bound to a host name; browsers do not support them on 127.0.0.1.
  const served = await ConsoleServer.start(
    folder,
    `[identity.step_up]
actions = ["remove"]

[[clusters]]
name = "demo"
kind = "agent"
seeds = ${JSON.stringify(seeds)}
token_file = ${JSON.stringify(demo.tokenFile)}`,
    (port) => `http://localhost:${port}`,
  );
  try {
    // 403 is expected before the proof, 409 if the cluster changes during the review.
    browserErrors.expect(/403|409/);
    const address = served.outside;
    const page = await signedIn({ address, link: served.newLink("ada", "admin") });
    const authenticator = await VirtualAuthenticator.in(page);

    await test.step("adds a passkey", async () => {
      await page.goto(`${address}/access`);
      await page.getByRole("link", { name: "Manage passkeys" }).click();
      await page.getByLabel("Name of the device").fill("laptop");
      await page.getByRole("button", { name: "Add a passkey" }).click();
      await page.getByRole("button", { name: "Create passkey" }).click();
      await expect(page.getByText("The passkey was added.")).toBeVisible();
      await expect(page.getByText("laptop")).toBeVisible();
      await checkAccessibility(page, "passkeys");
    });

    const cluster = await new ClusterPage(page).open(address, "demo");
    const leader = await demo.waitForLeader();
    const member = leader.membership.members.find(({ id, role }) => role === "voter" && id !== leader.member)!.id;

    await test.step("the removal asks for the passkey", async () => {
      await cluster.openDialog("Remove", member);
      await cluster.dialog.getByLabel(`To confirm, type ${member}`).fill(member);
      await cluster.dialog.getByLabel(/^Reason/).fill("Journey: step-up");
      const confirm = cluster.dialog.getByRole("button", { name: "Remove", exact: true });
      const again = cluster.dialog.getByRole("button", { name: "Review again" });
      const request = page.getByText(`remove ${member} in demo`);
      // On a busy machine the leader may change. Only then does the dialog ask for another review.
      do {
        if (await again.isVisible()) await again.click();
        await expect(confirm).not.toHaveAttribute("aria-disabled", "true");
        await confirm.click();
        await expect(request.or(again)).toBeVisible();
      } while (await again.isVisible());
      await expect(page).toHaveURL(/\/step-up\//);
      await expect(request).toBeVisible();
      await checkAccessibility(page, "step-up");
    });

    await test.step("failed user verification removes nothing", async () => {
      await authenticator.setUserVerified(false);
      await page.getByRole("button", { name: "Use a passkey" }).click();
      await expect(page.getByText("The passkey was not used.")).toBeVisible({ timeout: 90_000 });
      expect(await demo.role(member)).toBe("voter");
    });

    await test.step("successful verification removes the member", async () => {
      await authenticator.setUserVerified(true);
      await page.getByRole("button", { name: "Use a passkey" }).click();
      await expect(page).toHaveURL(/\/changes\//, { timeout: 30_000 });
      await expect(page.getByText("Succeeded", { exact: true }).first()).toBeVisible({ timeout: 90_000 });
      expect(await demo.role(member)).toBe("gone");
      await page.goto(`${address}/audit?q=`);
      await expect(page.getByText("ada confirmed their identity with the passkey laptop").first()).toBeVisible();
    });
    // Close the page first: an open page would report errors when the console stops.
    await page.close();
  } finally {
    await served.stop();
  }
});
