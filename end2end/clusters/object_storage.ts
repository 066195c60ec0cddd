// A real S3-compatible server with one empty bucket: SeaweedFS.

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reservePorts } from "./ports.ts";
import { Program, signal, until } from "./program.ts";
import { tool } from "./tools.ts";

const BUCKET = "backups";
const ACCESS_KEY = "quorate";
const SECRET_KEY = "only-for-tests";
/** Each part has a port for HTTP and one for gRPC. */
const PARTS = ["master", "volume", "filer", "s3"];

export class ObjectStorage {
  private constructor(private readonly program: Program, private readonly folder: string, private readonly ports: number[]) {}

  static async start(folder: string): Promise<ObjectStorage> {
    const identity = { name: "quorate", actions: ["Admin"], credentials: [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }] };
    writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities: [identity] }));
    writeFileSync(join(folder, "access-key"), ACCESS_KEY);
    writeFileSync(join(folder, "secret-key"), SECRET_KEY);
    const first = await reservePorts(2 * PARTS.length);
    const ports = Array.from({ length: 2 * PARTS.length }, (_, at) => first + at);
    const options = [
      ...["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-metricsPort=0", "-s3.port.iceberg=0", "-volume.max=16"],
      ...["-dir=.", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"],
      ...PARTS.flatMap((part, at) => [`-${part}.port=${ports[2 * at]}`, `-${part}.port.grpc=${ports[2 * at + 1]}`]),
    ];
    const program = new Program(tool("weed"), ["-logtostderr=true", "server", "-filer", "-s3", ...options], { log: join(folder, "log"), cwd: folder });
    const storage = new ObjectStorage(program, folder, ports);
    const responds = (status: number, url: string, method: string) => async () =>
      (await fetch(url, { method }).catch(() => undefined))?.status === status ? true : undefined;
    try {
      await until("the bucket exists", responds(201, `${storage.address("filer")}/buckets/${BUCKET}/`, "POST"), { timeout: 60_000 });
      await until("S3 checks credentials", responds(403, `${storage.address("s3")}/${BUCKET}`, "GET"), { timeout: 60_000 });
    } catch (error) {
      await storage.stop();
      throw error;
    }
    return storage;
  }

  /** The table for Quorate's configuration. */
  table(name: string): string {
    return `[[storage]]
name = "${name}"
url = "s3://${BUCKET}/quorate"
endpoint = "${this.address("s3")}"
access_key_file = ${JSON.stringify(join(this.folder, "access-key"))}
secret_key_file = ${JSON.stringify(join(this.folder, "secret-key"))}`;
  }

  /** Environment variables with which rclone finds the bucket at `$BUCKET`. */
  get rcloneVariables(): Record<string, string> {
    return {
      BUCKET: `:s3:${BUCKET}`,
      RCLONE_S3_PROVIDER: "SeaweedFS",
      RCLONE_S3_ENDPOINT: this.address("s3"),
      RCLONE_S3_ACCESS_KEY_ID: ACCESS_KEY,
      RCLONE_S3_SECRET_ACCESS_KEY: SECRET_KEY,
    };
  }

  async stop(): Promise<void> {
    signal(this.program.pid, "SIGKILL");
    await this.program.ended;
    // It creates these sockets outside its folder.
    PARTS.forEach((part, at) => rmSync(`/tmp/seaweedfs-${part}-grpc-${this.ports[2 * at + 1]}.sock`, { force: true }));
  }

  private address(part: string): string {
    return `http://127.0.0.1:${this.ports[2 * PARTS.indexOf(part)]}`;
  }
}
