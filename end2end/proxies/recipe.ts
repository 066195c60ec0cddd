// The tested recipes: the files in docs/proxies/ with this run's ports and paths.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Replacements by original text. A recipe need not contain them all, but no original text may remain in it. */
export type Values = Record<string, string>;

/** @param mount the base path: `/quorate` as in the recipes, or empty */
export function recipe(file: string, values: Values, mount: string): string {
  const path = fileURLToPath(new URL(`../../docs/proxies/${file}`, import.meta.url));
  let text = readFileSync(path, "utf8");
  if (mount === "") text = text.replaceAll("/quorate/", "/");
  // Longer texts first, because some contain others.
  const wanted = Object.keys(values).sort((a, b) => b.length - a.length);
  for (const name of wanted) text = text.replaceAll(name, values[name]!);
  return text;
}

/** Creates a key and a self-signed certificate for `raft.example`. */
export function certificate(folder: string, days = 2): { certificate: string; key: string } {
  const made = { certificate: join(folder, "raft.example.pem"), key: join(folder, "raft.example.key") };
  execFileSync(
    "openssl",
    [
      "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", String(days),
      "-subj", "/CN=raft.example", "-addext", "subjectAltName=DNS:raft.example",
      // `quorate login` refuses the certificate of an authority as that of a server.
      "-addext", "basicConstraints=critical,CA:FALSE",
      "-keyout", made.key, "-out", made.certificate,
    ],
    { stdio: "ignore", timeout: 60_000 },
  );
  return made;
}

export function write(folder: string, name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}
