// Control over the requests of a page.

import type { Page } from "@playwright/test";

/** Holds back matching requests until the returned function is called. */
export async function holdBack(page: Page, url: RegExp, body = ""): Promise<() => void> {
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route(url, async (route) => {
    if ((route.request().postData() ?? "").includes(body)) await released;
    await route.fallback();
  });
  return release;
}
