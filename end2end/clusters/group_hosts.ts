// A stand-in for a program with thousands of Raft groups on three hosts, in this process. It serves what Quorate
// polls for the list of groups, not the groups' own pages.

import { writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

const HOSTS = ["host-1", "host-2", "host-3"];
const PREFIX = "/quorate/agent/v1";

interface Group {
  leader: string;
  term: number;
  /** The revision of its last change. */
  revision: number;
}

export class GroupHosts {
  private readonly servers: Server[] = [];
  private readonly groups: Group[];
  private revision = 1;

  private constructor(count: number) {
    this.groups = Array.from({ length: count }, (_, number) => ({ leader: HOSTS[number % HOSTS.length]!, term: 1, revision: 1 }));
  }

  static async start(count: number): Promise<GroupHosts> {
    const hosts = new GroupHosts(count);
    for (const host of HOSTS) {
      const server = createServer((request, response) => {
        const { pathname, searchParams } = new URL(request.url!, "http://host");
        const body = pathname === `${PREFIX}/identity` ? identity(host) : pathname === `${PREFIX}/groups` ? hosts.report(host, searchParams.get("since")) : undefined;
        response.writeHead(body === undefined ? 404 : 200, { "content-type": "application/json" }).end(JSON.stringify(body ?? {}));
      });
      await new Promise<void>((resolve, reject) => {
        server.on("error", reject);
        server.listen(0, "127.0.0.1", resolve);
      });
      hosts.servers.push(server);
    }
    return hosts;
  }

  /** The table for Quorate's configuration. Writes the token to `folder`. */
  table(name: string, folder: string): string {
    const seeds = this.servers.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const token = join(folder, "token");
    writeFileSync(token, "a-token-for-tests", { mode: 0o600 });
    return `[[clusters]]\nname = "${name}"\nkind = "agent"\nseeds = ${JSON.stringify(seeds)}\ntoken_file = ${JSON.stringify(token)}`;
  }

  name(group: number): string {
    return `group-${String(group).padStart(5, "0")}`;
  }

  /** Moves the leadership of a group to another host, and returns it. */
  elect(group: number): string {
    const { leader, term } = this.groups[group]!;
    const next = HOSTS.find((host) => host !== leader)!;
    this.revision += 1;
    this.groups[group] = { leader: next, term: term + 1, revision: this.revision };
    return next;
  }

  /** All groups, or those that have changed since a revision. */
  private report(host: string, since: string | null) {
    const groups = this.groups.flatMap(({ leader, term, revision }, number) => {
      if (since !== null && revision <= Number(since)) return [];
      const leads = leader === host;
      return {
        group: this.name(number), member: host, state: leads ? "leader" : "follower", claims_leadership: leads, leader, term,
        membership_revision: "1", voters: HOSTS.length, learners: 0, fault: null, last_index: 100, commit_index: 100,
      };
    });
    return { revision: String(this.revision), complete: since === null, groups, gone: [] };
  }

  stop() {
    for (const server of this.servers) {
      server.close();
      server.closeAllConnections();
    }
  }
}

function identity(host: string) {
  return {
    protocol: 1, implementation: "dragonboat", library_version: "v4.0.0", agent_version: "0", program: "stand-in",
    cluster_id: "c1", member: host, instance: "1", rights: ["read"], capabilities: [],
  };
}
