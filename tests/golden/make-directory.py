#!/usr/bin/env python3
"""Makes a data directory with data of every front-end, for tests/scenarios/server/upgrade.rs.

    make-directory.py ORANA ARCHIVE.tar.gz

ORANA is the release whose directories later releases must open. The requests are those of c540cde0.
The data named `old` is in a snapshot, and the same data named `new` is only in the log.
"""

import json
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from urllib.error import HTTPError, URLError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen

ZOOKEEPER, HTTP, NACOS, EUREKA = 22181, 27710, 28848, 28761
PASSWORD = "correct-horse"
HOUR_MS = "3600000"
PERSISTENT, EPHEMERAL = 0, 1
READ, ALL = 1, 31


def send(port, method, path, body="", headers=None):
    request = Request(f"http://127.0.0.1:{port}{path}", body.encode(), headers or {}, method=method)
    try:
        return urlopen(request).read().decode()
    except HTTPError as error:
        sys.exit(f"{method} {path}: {error.code} {error.read().decode()}")


def api(method, path, body, ticket=None):
    headers = {"Content-Type": "application/json"}
    if ticket:
        headers["Authorization"] = f"Bearer {ticket}"
    return json.loads(send(HTTP, method, f"/v1/{path}", body if isinstance(body, str) else json.dumps(body), headers))


def nacos(method, path, headers=None, **fields):
    send(NACOS, method, f"/nacos/v1/{path}", urlencode(fields), headers)


class ZooKeeperSession:
    """Stays open until the server stops."""

    def __init__(self):
        self.stream = socket.create_connection(("127.0.0.1", ZOOKEEPER)).makefile("rwb")
        self.exchange(struct.pack(">iqiq", 0, 0, int(HOUR_MS), 0) + self.text("\0" * 16))

    @staticmethod
    def text(value):
        return struct.pack(">i", len(value)) + value.encode()

    def exchange(self, frame):
        self.stream.write(struct.pack(">i", len(frame)) + frame)
        self.stream.flush()
        return self.stream.read(struct.unpack(">i", self.stream.read(4))[0])

    def create(self, path, data="", mode=PERSISTENT, rights=ALL):
        parent = path.rpartition("/")[0]
        if parent:
            self.create(parent)
        access = struct.pack(">ii", 1, rights) + self.text("world") + self.text("anyone")
        reply = self.exchange(struct.pack(">ii", 1, 1) + self.text(path) + self.text(data) + access + struct.pack(">i", mode))
        node_exists = -110
        assert struct.unpack(">i", reply[12:16])[0] in (0, node_exists), path


def write_zookeeper(name, network):
    session = ZooKeeperSession()
    interface = f"org.example.{name}.Stock"
    for host, side, mode in [("1:20880", "provider", EPHEMERAL), ("2:20880", "provider", PERSISTENT), ("3", "consumer", EPHEMERAL)]:
        scheme = "dubbo" if side == "provider" else "consumer"
        dynamic = "true" if mode == EPHEMERAL else "false"
        url = (f"{scheme}://{network}.{host}/{interface}?application={name}-{side}&category={side}s&dynamic={dynamic}"
               f"&interface={interface}&methods=find&side={side}&timestamp=1790000000000")
        session.create(f"/dubbo/{interface}/{side}s/{quote(url, safe='')}", mode=mode)
    session.create(f"/{name}-protected", "read only", rights=READ)
    session.create(f"/dubbo/config/dubbo/{name}.properties", "written=zookeeper")
    return session


def write_nacos(name, network):
    nacos("POST", "console/namespaces", customNamespaceId=name, namespaceName=f"Name of {name}", namespaceDesc="for tests")
    service = dict(namespaceId=name, groupName="SHOP", serviceName="cart")
    nacos("POST", "ns/service", **service, protectThreshold="0.25", metadata='{"owner":"ada"}')
    lease = {"preserved.heart.beat.timeout": HOUR_MS, "preserved.ip.delete.timeout": HOUR_MS}
    for host in (11, 12):
        nacos("POST", "ns/instance", **service, ip=f"{network}.{host}", port=80, weight=2.5, metadata=json.dumps({"a": "b", **lease}))
    nacos("PUT", "ns/instance", **service, ip=f"{network}.12", port=80, weight=4, enabled="false")
    database = dict(namespaceId=name, serviceName="database", clusterName="east")
    nacos("POST", "ns/service", namespaceId=name, serviceName="database")
    nacos("PUT", "ns/cluster", **database, checkPort=5432, useInstancePort4Check="false", healthChecker='{"type":"NONE"}',
          metadata='{"rack":"7"}')
    nacos("POST", "ns/instance", **database, ip=f"{network}.13", port=5432, ephemeral="false")

    configuration = dict(tenant=name, group="SHOP", dataId="cart.yaml", type="yaml", desc="the cart", config_tags="a,b", appName="cart")
    for size in (1, 2):
        nacos("POST", "cs/configs", **configuration, content=f"size: {size}")
    nacos("POST", "cs/configs", {"betaIps": "10.9.9.9"}, **configuration, content="size: 3")
    nacos("POST", "cs/configs", group="DEFAULT_GROUP", dataId=f"{name}___odd", content="odd name")


def write_eureka(name, network):
    application = f"{name}-mail".upper()
    for host in (21, 22):
        instance = {
            "instanceId": f"mail-{host}", "app": application, "vipAddress": f"{name}-mail", "status": "UP",
            "hostName": f"{network}.{host}", "ipAddr": f"{network}.{host}", "port": {"$": 80, "@enabled": "true"},
            "securePort": {"$": 443, "@enabled": "true"}, "dataCenterInfo": {"name": "MyOwn"},
            "leaseInfo": {"durationInSecs": 3600}, "metadata": {"zone": "east"},
        }
        send(EUREKA, "POST", f"/eureka/apps/{application}", json.dumps({"instance": instance}), {"Content-Type": "application/json"})
    send(EUREKA, "PUT", f"/eureka/apps/{application}/mail-22/status?value=OUT_OF_SERVICE")


def write_api(name, network, ticket):
    """Returns the secret of the token."""
    service = f"{name}-search"
    api("POST", "instances", {"service": service, "address": f"{network}.31:80", "ttl": "1h", "weight": 50, "metadata": {"a": "b"}}, ticket)
    api("POST", "instances", {"service": service, "address": f"{network}.32:80", "persistent": True}, ticket)
    lease = api("POST", "leases", {"ttl": "1h"}, ticket)["lease"]
    for host in (33, 34):
        api("POST", "instances", {"service": service, "address": f"{network}.{host}:80", "lease": lease}, ticket)
    api("POST", "drains", {"address": f"{network}.34", "reason": "deployment"}, ticket)
    api("POST", "changes", {"intent": "timeout", "service": f"org.example.{name}.Stock", "timeout": 2500, "reason": "slow"}, ticket)
    for size, condition in [(1, "if_none_match"), (2, "if_match")]:
        api("PUT", f"configs/public/shop/{name}.properties?{condition}=*", f"size={size}", ticket)
    api("POST", "users", {"name": f"{name}-user", "password": PASSWORD, "role": "operator", "patterns": ["service:shop*"]}, ticket)
    return api("POST", "tokens", {"name": f"{name}-token", "role": "viewer"}, ticket)["token"]


def start(program, data, *settings):
    ports = dict(zookeeper=ZOOKEEPER, http=HTTP, nacos=NACOS, eureka=EUREKA)
    addresses = [f"--{name}=127.0.0.1:{port}" for name, port in ports.items()]
    server = subprocess.Popen([program, "server", f"--data={data}", "--max-session-timeout=1h", *addresses, *settings])
    while server.poll() is None:
        try:
            urlopen(f"http://127.0.0.1:{HTTP}/health/writable")
            return server
        except URLError:
            time.sleep(0.1)
    sys.exit("the server has ended")


def write_all(name, network, ticket):
    session = write_zookeeper(name, network)
    write_nacos(name, network)
    write_eureka(name, network)
    # The scenario needs the secret, which the server does not keep.
    session.create(f"/{name}-token", write_api(name, network, ticket))
    return session


def without_owner(entry):
    entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
    return entry


def main(program, archive):
    with tempfile.TemporaryDirectory() as home:
        data = Path(home, "data")
        server = start(program, data, "--snapshot-log-entries=100")
        try:
            secret = (data / "setup-secret").read_text().strip()
            ticket = api("POST", "setup", {"secret": secret, "name": "root", "password": PASSWORD})["ticket"]
            sessions = [write_all("old", "10.0.1", ticket)]
            written = api("GET", "status", "", ticket)["index"]["applied"]
            while api("GET", "status", "", ticket)["index"]["snapshot"] < written:
                sessions[0].create("/filler")
            snapshot = api("GET", "status", "", ticket)["index"]["snapshot"]
            sessions.append(write_all("new", "10.0.2", ticket))
            assert api("GET", "status", "", ticket)["index"]["snapshot"] == snapshot
        finally:
            # An orderly stop could write another snapshot.
            server.kill()
            server.wait()
        with tarfile.open(archive, "w:gz") as packed:
            packed.add(data, "data", filter=without_owner)


if __name__ == "__main__":
    main(*sys.argv[1:])
