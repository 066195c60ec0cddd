// The paths of what `cargo xtask` builds and installs. Tests download and build nothing.

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const TARGET = resolve(fileURLToPath(new URL("../..", import.meta.url)), process.env.CARGO_TARGET_DIR || "target");

/** A program or folder in `target/tools`. */
export function tool(name: string): string {
  return existing(join(TARGET, "tools", name), "`cargo xtask tools` (with `--full` for tests with the tag @full)");
}

/** A program in `target/debug`. */
export function debugProgram(name: string): string {
  return existing(join(TARGET, "debug", name), "`cargo xtask test`");
}

function existing(path: string, command: string): string {
  if (!existsSync(path)) throw new Error(`${path} is missing; run ${command}`);
  return path;
}
