import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineConfig } from "@playwright/test";
import { chromium } from "./console/chromium.ts";

/**
 * Tests without a tag are the main journeys. `cargo xtask test` runs them with the unoptimised program, so they must
 * not depend on its size or speed. Tests with the tag `@full` run only with `--full`, with the release program.
 */
export default defineConfig({
  workers: 2,
  retries: 0,
  forbidOnly: true,
  timeout: 180_000,
  globalTimeout: 30 * 60_000,
  // The tests keep data directories here, and root refuses those in a folder of another user.
  outputDir: process.getuid?.() === 0 ? join(tmpdir(), "quorate-test-results") : "test-results",
  reporter: [["list"], ["json", { outputFile: process.env.PLAYWRIGHT_JSON_OUTPUT_FILE ?? "test-results/report.json" }]],
  // Recording traces slows every test down. To see why one fails, run it with `--trace on`.
  use: { ...chromium, screenshot: "only-on-failure" },
  projects: [
    {
      name: "journeys",
      testDir: "journeys",
      expect: { timeout: 30_000 },
    },
    {
      // Real proxies and a real OpenID provider in front of the console.
      name: "proxies",
      testDir: "proxies",
      expect: { timeout: 60_000 },
      use: {
        ignoreHTTPSErrors: true,
        navigationTimeout: 60_000,
        actionTimeout: 60_000,
        launchOptions: {
          ...chromium.launchOptions,
          args: [...chromium.launchOptions.args, "--host-resolver-rules=MAP raft.example 127.0.0.1"],
        },
      },
    },
  ],
});
