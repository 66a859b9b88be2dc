"""A peer with nacos-sdk-python 0.1, which speaks HTTP and leaves the beats to its application. A test sends commands, and
the program prints the results. The protocol is described in tests/interop/go/nacos/main.go."""

import sys
import threading
import time

import nacos

# Seconds between two beats, and between two looks at a service.
BEAT_INTERVAL = 1
POLL_INTERVAL = 0.5
# Without a name, the client registers in the cluster `None`.
CLUSTER = "DEFAULT"


class Peer:
    def __init__(self, address, options):
        # The client writes its files to the working directory, which belongs to this program.
        self.client = nacos.NacosClient(address, logDir="log", **options)
        self.instances = {}
        threading.Thread(target=self.send_beats, daemon=True).start()

    def send_beats(self):
        while True:
            time.sleep(BEAT_INTERVAL)
            for (service, ip, port), metadata in list(self.instances.items()):
                try:
                    self.client.send_heartbeat(service, ip, port, CLUSTER, metadata=metadata)
                except Exception as error:
                    print("no beat:", error, file=sys.stderr)

    def watch(self, service):
        last = None
        while True:
            try:
                found = self.ports(service)
            except Exception as error:
                print("no list:", error, file=sys.stderr)
                found = last
            if found != last:
                say("LIST", service, *found)
                last = found
            time.sleep(POLL_INTERVAL)

    def ports(self, service):
        return sorted(host["port"] for host in self.client.list_naming_instance(service, healthy_only=True)["hosts"])

    def obey(self, word, service, rest):
        if word == "REGISTER":
            ip, port, *metadata = rest
            metadata = dict(entry.split("=", 1) for entry in metadata)
            if self.client.username:
                # This version sends no credentials with `add_naming_instance`. A heartbeat has them, and also registers.
                self.client.send_heartbeat(service, ip, int(port), CLUSTER, metadata=metadata)
            elif not self.client.add_naming_instance(service, ip, int(port), CLUSTER, metadata=metadata):
                return say("ERROR not registered")
            self.instances[service, ip, int(port)] = metadata
            say("REGISTERED")
        elif word == "DEREGISTER":
            ip, port = rest
            self.instances.pop((service, ip, int(port)), None)
            self.client.remove_naming_instance(service, ip, int(port), CLUSTER)
            say("DEREGISTERED")
        elif word == "SUBSCRIBE":
            threading.Thread(target=self.watch, args=[service], daemon=True).start()
            say("SUBSCRIBED")
        elif word == "SELECT":
            say("SELECTED", *self.ports(service))
        elif word == "METADATA":
            port, key = rest
            hosts = self.client.list_naming_instance(service)["hosts"]
            found = [host for host in hosts if host["port"] == int(port)]
            say("METADATA", found[0]["metadata"].get(key, "")) if found else say("ERROR", port, "is not there")
        else:
            say("ERROR unknown command", word)


def say(*words):
    print(*words, flush=True)


if __name__ == "__main__":
    peer = Peer(sys.argv[1], dict(option.split("=", 1) for option in sys.argv[2:]))
    say("READY")
    for line in sys.stdin:
        word, service, *rest = line.split()
        try:
            peer.obey(word, service, rest)
        except Exception as error:
            say("ERROR", error)
