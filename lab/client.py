#!/usr/bin/python3
"""The users of the lab's clusters. Runs on ops as `lab-client`, and never asks Quorate.

put CLUSTER KEY VALUE   write a key
get CLUSTER KEY         print its value as JSON, or null
write CLUSTER           write until killed, and print each acknowledged key with the time in seconds
status CLUSTER HOST...  print what each member reports, as JSON
unseal [HOST...]        wait for these members and unseal them; without hosts, those that are sealed now
keep-unsealing          unseal each member that is sealed, until killed
elect HOST              make this member of OpenBao the leader
receive                 append Quorate's notifications to ~/notifications
initialize CLUSTER      make h1, h2 and h3 the voters of a new cluster
address CLUSTER         print the URL of h1

With a StatefulSet, the hosts are its pods, from openbao-0.
"""

import itertools
import json
import ssl
import sys
import time
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import urlsplit

HOME = Path.home()
URL_FILE = HOME / ".member-url"
# The first place is for the number of a host.
URL = URL_FILE.read_text().strip() if URL_FILE.exists() else "https://h{}.lab.test:{port}"
HAS_PODS = ".svc." in URL
HOSTS = [f"openbao-{number}" for number in range(5)] if HAS_PODS else [f"h{number}" for number in range(1, 10)]
ROOT_TOKEN = HOME / ".vault-token"
UNSEAL_KEYS = HOME / "unseal-keys"
CA = Path("/etc/ssl/lab-ca.pem")
TLS = ssl.create_default_context(cafile=CA)
if not HAS_PODS:
    TLS.load_cert_chain(HOME / "tls.crt", HOME / "tls.key")


def host_of(url):
    return (urlsplit(url).hostname or "").replace("10.77.0.1", "h").split(".")[0]


def encode(text):
    return b64encode(text.encode()).decode()


class Member:
    """Keeps its connection open. Every failure is an OSError."""

    def __init__(self, host, timeout=5):
        self.host = host
        self.timeout = timeout
        self.url = URL.format(host[-1], port=self.PORT)
        if self.url.startswith("https:"):
            self.connection = HTTPSConnection(urlsplit(self.url).netloc, timeout=1, context=TLS)
        else:
            self.connection = HTTPConnection(urlsplit(self.url).netloc, timeout=1)

    def send(self, path, body, headers):
        try:
            data = None if body is None else json.dumps(body).encode()
            self.connection.request("POST" if data else "GET", path, data, headers)
            self.connection.sock.settimeout(self.timeout)
            response = self.connection.getresponse()
            content = json.loads(response.read() or "{}")
        except (OSError, HTTPException, ValueError) as error:
            self.connection.close()
            raise OSError(f"{self.host}{path}: {error}") from None
        is_missing_key = not data and response.status == 404 and content == {"errors": []}
        if response.status >= 300 and not is_missing_key:
            raise OSError(f"{self.host}{path}: {response.status} {content}")
        return content


class Etcd(Member):
    PORT = 2379

    def call(self, path, **body):
        return self.send(f"/v3/{path}", body, {})

    def put(self, key, value):
        self.call("kv/put", key=encode(key), value=encode(value))

    def get(self, key):
        found = self.call("kv/range", key=encode(key)).get("kvs")
        return b64decode(found[0]["value"]).decode() if found else None

    def members(self):
        members = self.call("cluster/member/list")["members"]
        return [(host_of(member["peerURLs"][0]), not member.get("isLearner")) for member in members]

    def status(self):
        status = self.call("maintenance/status")
        keys = self.call("kv/range", key=encode("\0"), range_end=encode("\0"), keys_only=True)
        return {
            "cluster_id": status["header"]["cluster_id"],
            "leader": status.get("leader", ""),
            "is_leader": status.get("leader") == status["header"]["member_id"],
            "version": status["version"],
            "keys": [b64decode(pair["key"]).decode() for pair in keys.get("kvs", [])],
        }


class Bao(Member):
    PORT = 8200

    def call(self, path, **body):
        headers = {"X-Vault-Token": ROOT_TOKEN.read_text()} if ROOT_TOKEN.exists() else {}
        return self.send(f"/v1/{path}", body or None, headers)

    def put(self, key, value):
        self.call(f"kv/{key}", value=value)

    def get(self, key):
        # A standby may respond with old data.
        if not self.call("sys/leader").get("is_self"):
            raise OSError(f"{self.host} is not the leader")
        return self.call(f"kv/{key}").get("data", {}).get("value")

    def members(self):
        servers = self.call("sys/storage/raft/configuration")["data"]["config"]["servers"]
        return [(host_of("//" + server["address"]), server["voter"]) for server in servers]

    def status(self):
        health = self.call("sys/health?standbyok=true")
        return {
            "cluster_id": health["cluster_id"],
            "leader": self.call("sys/leader").get("leader_address", ""),
            "is_leader": not health["standby"],
            "version": health["version"],
            "keys": self.call("kv/?list=true").get("data", {}).get("keys", []),
        }

    def unseal(self):
        seal = self.call("sys/seal-status")
        if seal["initialized"] and seal["sealed"] and seal["type"] == "shamir":
            for key in UNSEAL_KEYS.read_text().split()[:2]:
                seal = self.call("sys/unseal", key=key)
            # A node that joins stays sealed for a moment. With its keys twice, it would ignore each step-down.
            end = time.monotonic() + 10
            while seal["sealed"] and time.monotonic() < end:
                time.sleep(0.3)
                seal = self.call("sys/seal-status")
        if seal["sealed"]:
            raise OSError(f"{self.host} is sealed")


BACKENDS = {"etcd": Etcd, "bao": Bao, "vault": Bao}


def retry(action):
    end = time.monotonic() + 120
    while time.monotonic() < end:
        with suppress(OSError):
            return action()
        time.sleep(0.3)
    return action()


def on_any_member(cluster, action):
    hosts = itertools.cycle(HOSTS)
    return retry(lambda: action(BACKENDS[cluster](next(hosts))))


def on_each(hosts, action):
    with ThreadPoolExecutor(len(hosts)) as threads:
        return list(threads.map(action, hosts))


def put(cluster, key, value):
    on_any_member(cluster, lambda member: member.put(key, value))


def get(cluster, key):
    print(json.dumps(on_any_member(cluster, lambda member: member.get(key))))


def write(cluster):
    """Stays with a member until it fails, and follows changes of the membership."""
    members = on_any_member(cluster, lambda member: member.members())
    while True:
        for host, _ in members:
            member = BACKENDS[cluster](host, timeout=2)
            with suppress(OSError):
                for count in itertools.count():
                    time.sleep(0.25)
                    key = f"written-{time.time_ns()}"
                    member.put(key, "1")
                    print(key, time.monotonic(), flush=True)
                    if count % 10 == 0:
                        members = member.members()


def status(cluster, *hosts):
    members = [BACKENDS[cluster](host) for host in hosts]
    print(json.dumps([{**member.status(), "members": sorted(member.members())} for member in members]))


def try_unseal(host):
    with suppress(OSError):
        Bao(host, timeout=60).unseal()


def unseal(*hosts):
    if hosts:
        on_each(hosts, lambda host: retry(Bao(host, timeout=60).unseal))
    else:
        on_each(HOSTS, try_unseal)


def keep_unsealing():
    def watch(host):
        while True:
            try_unseal(host)
            time.sleep(2)

    on_each(HOSTS, watch)


def receive():
    log = (HOME / "notifications").open("a")

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            print(json.dumps(message), file=log, flush=True)
            self.send_response(204)
            self.end_headers()

    HTTPServer(("127.0.0.1", 9000), Receiver).serve_forever()


def initialize(cluster):
    first, *others = members = [BACKENDS[cluster](host, timeout=90) for host in HOSTS[:3]]
    if cluster != "etcd":
        is_shamir = retry(lambda: first.call("sys/seal-status"))["type"] == "shamir"
        kind = "secret" if is_shamir else "recovery"
        secrets = first.call("sys/init", **{f"{kind}_shares": 3, f"{kind}_threshold": 2})
        ROOT_TOKEN.write_text(secrets["root_token"])
        UNSEAL_KEYS.write_text("\n".join(secrets.get("keys") or []))
        retry(first.unseal)
        retry(first.members)
        has_retry_join = is_shamir != HAS_PODS

        def join(other):
            if not has_retry_join:
                leader = {"leader_api_addr": first.url, "leader_ca_cert": CA.read_text()}
                retry(lambda: other.call("sys/storage/raft/join", **leader))
            unseal(other.host)

        on_each(others, join)

    def check_voters():
        for member in members:
            if sum(is_voter for _, is_voter in member.members()) != 3:
                raise OSError(f"{member.host} does not report three voters")

    retry(check_voters)


def elect(host):
    """OpenBao chooses the successor itself, so the other followers lose their votes for a moment."""
    chosen = Bao(host)
    servers = chosen.call("sys/storage/raft/configuration")["data"]["config"]["servers"]
    others = [each["node_id"] for each in servers if not each["leader"] and host_of("//" + each["address"]) != host]

    def check_voters(count):
        if sum(is_voter for _, is_voter in chosen.members()) != count:
            raise OSError(f"{host} does not report {count} voters")

    def change_others(action, voters):
        for other in others:
            chosen.call(f"sys/storage/raft/{action}", server_id=other)
        retry(lambda: check_voters(voters))

    if not chosen.status()["is_leader"]:
        change_others("demote", 2)
        chosen.call("sys/step-down", data={})
        retry(lambda: chosen.get("any"))
        change_others("promote", len(servers))


def address(cluster):
    print(BACKENDS[cluster](HOSTS[0]).url)


def main(name="", *arguments):
    for command in put, get, write, status, unseal, keep_unsealing, elect, receive, initialize, address:
        if command.__name__ == name.replace("-", "_"):
            try:
                return command(*arguments)
            except OSError as error:
                sys.exit(str(error))
    sys.exit(__doc__)


main(*sys.argv[1:])
