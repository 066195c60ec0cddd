// A page as static files, without its scripts: nothing can show it sooner.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { brotliCompressSync } from "node:zlib";
import type { BrowserContext } from "@playwright/test";

export interface StaticCopy {
  address: string;
  stop(): Promise<void>;
}

/** Serves the page at `url`, and the files that it names, from memory and under the same paths. */
export async function serveStaticCopy(signedIn: BrowserContext, url: string): Promise<StaticCopy> {
  const files = new Map<string, { type: string; body: Buffer }>();
  const copy = async (path: string, change = (body: Buffer) => body) => {
    const response = await signedIn.request.get(new URL(path, url).href, { failOnStatusCode: true, maxRedirects: 0 });
    const body = change(await response.body());
    files.set(path, { type: response.headers()["content-type"]!, body: brotliCompressSync(body) });
    return body.toString();
  };
  const program = /<script\b.*?<\/script>|<link\b[^>]*\.(js|wasm)"[^>]*>/gs;
  const html = await copy(new URL(url).pathname, (body) => Buffer.from(body.toString().replace(program, "")));
  for (const [, path] of html.matchAll(/href="(\/assets\/[^"]+)"/g)) await copy(path!);

  const server = createServer((request, response) => {
    const file = files.get(request.url!);
    if (file === undefined) response.writeHead(404).end();
    else response.writeHead(200, { "content-type": file.type, "content-encoding": "br" }).end(file.body);
  });
  await new Promise<void>((resolve, reject) => server.on("error", reject).listen(0, "127.0.0.1", resolve));
  return {
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
