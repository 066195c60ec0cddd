// A network link between the browser and a server. It relays TCP, so it slows down everything: also workers and
// event streams, which the browser's own throttling misses.

import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface Speed {
  /** In each direction. */
  bitsPerSecond: number;
  roundTripMs: number;
}

const PACKET_BYTES = 1_460;

/** One direction of the link. Its connections take turns, packet by packet. */
class Direction {
  /** `null` is the end of a connection. */
  private readonly queues = new Map<Socket, (Buffer | null)[]>();
  private isSending = false;

  constructor(private readonly speed: Speed) {}

  relay(from: Socket, to: Socket) {
    from.on("data", (data: Buffer) => {
      for (let at = 0; at < data.length; at += PACKET_BYTES) this.enqueue(to, data.subarray(at, at + PACKET_BYTES));
    });
    from.on("close", () => this.enqueue(to, null));
  }

  private enqueue(to: Socket, packet: Buffer | null) {
    const queue = this.queues.get(to) ?? [];
    queue.push(packet);
    this.queues.set(to, queue);
    if (!this.isSending) void this.send();
  }

  private async send() {
    this.isSending = true;
    // Counted from the start, so that late timers do not add up.
    let sentAt = performance.now();
    // The loop also reaches the entries that it adds again at the end.
    for (const [to, queue] of this.queues) {
      const packet = queue.shift()!;
      this.queues.delete(to);
      if (to.destroyed) continue;
      if (queue.length > 0) this.queues.set(to, queue);
      sentAt += ((packet?.length ?? 0) * 8_000) / this.speed.bitsPerSecond;
      await sleep(Math.max(0, sentAt - performance.now()));
      setTimeout(() => (packet === null ? to.end() : to.write(packet)), this.speed.roundTripMs / 2);
    }
    this.isSending = false;
  }
}

export class Link {
  private readonly sockets = new Set<Socket>();
  private directions: [up: Direction, down: Direction] | undefined;

  private constructor(private readonly server: Server) {}

  /** @param target an address like `http://127.0.0.1:8200` */
  static async to(target: string): Promise<Link> {
    const link = new Link(createServer({ noDelay: true }, (near) => link.connect(near, new URL(target))));
    await new Promise<void>((resolve, reject) => link.server.on("error", reject).listen(0, "127.0.0.1", resolve));
    return link;
  }

  /** The address for browsers. */
  get address(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** Applies to new connections. Without a speed, the link is as fast as the machine. */
  limit(speed: Speed | undefined) {
    this.directions = speed && [new Direction(speed), new Direction(speed)];
  }

  async stop(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await new Promise((resolve) => this.server.close(resolve));
  }

  private connect(near: Socket, target: URL) {
    const far = connect({ host: target.hostname, port: Number(target.port), noDelay: true });
    for (const [index, [from, to]] of ([[near, far], [far, near]] as const).entries()) {
      this.sockets.add(from);
      from.on("close", () => this.sockets.delete(from));
      from.on("error", () => to.destroy());
      const direction = this.directions?.[index];
      if (direction === undefined) from.pipe(to);
      else direction.relay(from, to);
    }
  }
}
