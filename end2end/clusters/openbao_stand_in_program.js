// A stand-in for many OpenBao clusters of three voters. Only for measurements: it answers what Quorate polls, the
// leaders never change, and the logs grow by 20 entries a second. Node runs it directly, so it is JavaScript.
//
// Arguments: a port, the number of its first cluster, how many it serves, and the files of a certificate and its key.
// It listens on all addresses of its network namespace, and the address of a connection selects the member. It prints
// the addresses of the leaders. For each line on stdin, it prints the polls since the previous one. It ends when stdin
// closes.

import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createInterface } from "node:readline";

const [PORT, FIRST, COUNT, CERTIFICATE, KEY] = process.argv.slice(2);
const VERSION = "2.7.2";
const ENTRIES_PER_SECOND = 20;
const IDS = ["n1", "n2", "n3"];

/** The body of a response of a real OpenBao. */
function recorded(name) {
  const file = new URL(`../../server/drivers/tests/recorded/openbao-${VERSION}/${name}.json`, import.meta.url);
  return JSON.parse(readFileSync(file, "utf8")).response.body;
}

const HEALTH = recorded("health-leader");
const AT_LEADER = recorded("sys-leader-at-leader");
const AT_STANDBY = recorded("sys-leader-at-standby");
const CONFIGURATION = recorded("configuration-leader");
const AUTOPILOT = recorded("autopilot-state").data.servers;

const lastIndex = () => Math.floor((Date.now() / 1_000) * ENTRIES_PER_SECOND);

/** One cluster; `n1` leads. */
class StandInCluster {
  api = {};
  polls = 0;
  handshakes = 0;
  polledAt = performance.now();
  longestGap = 0;

  constructor(number) {
    this.number = number;
    for (const id of IDS) this.api[id] = `https://${this.host(id)}:${PORT}`;
  }

  /** The clusters take turns in five networks. */
  host(id) {
    return `10.${4 * (this.number % 5) + IDS.indexOf(id)}.${this.number >> 7}.${(this.number & 127) + 1}`;
  }

  /** The time since the last poll counts too, or a cluster that is no longer polled would have no gap. */
  gap() {
    return Math.max(this.longestGap, performance.now() - this.polledAt);
  }

  takePolls() {
    const taken = { count: this.polls, longestGapMs: Math.round(this.gap()), handshakes: this.handshakes };
    this.polls = 0;
    this.handshakes = 0;
    this.longestGap = 0;
    return taken;
  }

  raftAddress(id) {
    return `${this.host(id)}:8201`;
  }

  respond(id, request, response) {
    const path = request.url.replace("/v1/", "");
    const isLeader = id === "n1";
    const send = (body, status = 200) => {
      response.statusCode = status;
      response.setHeader("content-type", "application/json").end(JSON.stringify(body));
    };
    // Every poll reads this once.
    if (path === "sys/health" && isLeader) {
      this.polls += 1;
      this.longestGap = this.gap();
      this.polledAt = performance.now();
    }
    if (path === "sys/health") return send(this.health(!isLeader), isLeader ? 200 : 429);
    if (path === "sys/leader") return send(this.leader(isLeader));
    if (path === "sys/capabilities-self") return readPaths(request, (paths) => send({ data: Object.fromEntries(paths.map((each) => [each, ["root"]])) }));
    if (path.endsWith("?help=1")) return send({ openapi: { info: { title: "OpenBao API" } } });
    const data = this.data(path);
    // All responses with data have the same other fields.
    return data === undefined ? send({ errors: [] }, 404) : send({ ...CONFIGURATION, data });
  }

  health(standby) {
    const name = `stand-in-${this.number}`;
    return { ...HEALTH, standby, server_time_utc: Math.floor(Date.now() / 1_000), cluster_name: name, cluster_id: name };
  }

  leader(isLeader) {
    const index = lastIndex();
    return {
      ...(isLeader ? AT_LEADER : AT_STANDBY),
      leader_address: this.api.n1,
      leader_cluster_address: `https://${this.raftAddress("n1")}`,
      raft_committed_index: index,
      raft_applied_index: index,
    };
  }

  data(path) {
    switch (path) {
      case "sys/storage/raft/configuration":
        return { config: { index: 0, servers: IDS.map((id) => ({ node_id: id, address: this.raftAddress(id), leader: id === "n1", protocol_version: "3", voter: true })) } };
      case "sys/storage/raft/autopilot/state":
        return { healthy: true, leader: "n1", failure_tolerance: 1, voters: IDS, servers: Object.fromEntries(IDS.map((id) => [id, this.autopilot(id)])) };
      case "sys/storage/raft/autopilot/configuration":
        return { cleanup_dead_servers: false, dead_server_last_contact_threshold: "24h0m0s", min_quorum: 0 };
      case "sys/ha-status":
        return { nodes: IDS.map((id) => ({ api_address: this.api[id], cluster_address: `https://${this.raftAddress(id)}`, active_node: id === "n1", version: VERSION })) };
      case "auth/token/lookup-self":
        return { expire_time: null, renewable: false, ttl: 0, creation_ttl: 0, num_uses: 0 };
      default:
        return undefined;
    }
  }

  autopilot(id) {
    return { ...AUTOPILOT[id], address: this.raftAddress(id), last_contact: "100ms", last_index: lastIndex() };
  }
}

function readPaths(request, done) {
  let body = "";
  request.on("data", (part) => (body += part)).on("end", () => done(JSON.parse(body).paths));
}

const clusters = Array.from({ length: Number(COUNT) }, (_, offset) => new StandInCluster(Number(FIRST) + offset));
const members = new Map(clusters.flatMap((cluster) => IDS.map((id) => [cluster.host(id), { cluster, id }])));
const server = createServer({ cert: readFileSync(CERTIFICATE), key: readFileSync(KEY), keepAliveTimeout: 300_000 }, (request, response) => {
  const member = members.get(request.socket.localAddress);
  if (member === undefined) request.destroy();
  else member.cluster.respond(member.id, request, response);
});
server.on("secureConnection", (socket) => {
  const member = members.get(socket.localAddress);
  if (member !== undefined) member.cluster.handshakes += 1;
});
await new Promise((resolve) => server.listen(Number(PORT), "0.0.0.0", resolve));
console.log(JSON.stringify(clusters.map((cluster) => cluster.api.n1)));
createInterface({ input: process.stdin })
  .on("line", () => console.log(JSON.stringify(clusters.map((cluster) => cluster.takePolls()))))
  .on("close", () => process.exit());
