import { tool } from "../clusters/tools.ts";

/** Playwright options for the installed Chromium: headless, without background network traffic. */
export const chromium = {
  browserName: "chromium" as const,
  headless: true,
  viewport: { width: 1280, height: 900 },
  launchOptions: {
    executablePath: tool("chromium"),
    args: [
      "--headless",
      "--no-sandbox",
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
    ],
  },
};
