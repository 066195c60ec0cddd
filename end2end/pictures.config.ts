import { defineConfig } from "@playwright/test";
import { chromium } from "./console/chromium.ts";

/** `cargo xtask pictures`: takes the pictures in docs/pictures. */
export default defineConfig({
  testDir: "pictures",
  testMatch: "pictures.ts",
  workers: 1,
  retries: 0,
  timeout: 60_000,
  outputDir: "test-results/pictures",
  reporter: [["line"]],
  use: { ...chromium },
});
