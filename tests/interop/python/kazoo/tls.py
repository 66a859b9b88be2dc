"""A client with TLS that the test controls. Arguments: ADDRESS CA [CERTIFICATE KEY].

It prints `CONNECTED` or `REFUSED`. Commands on standard input, each with one line as the answer:
  put PATH TEXT    writes a node
  get PATH         `DATA TEXT`
  changes          `CHANGES N`: how often the state of the connection has changed since the start
"""

import sys

from kazoo.client import KazooClient
from kazoo.handlers.threading import KazooTimeoutError

# Time for the first connection.
TIMEOUT = 8


def main(address, ca, certificate=None, key=None):
    client = KazooClient(address, use_ssl=True, ca=ca, certfile=certificate, keyfile=key)
    try:
        client.start(timeout=TIMEOUT)
    except KazooTimeoutError:
        print("REFUSED", flush=True)
        return
    changes = []
    client.add_listener(changes.append)
    print("CONNECTED", flush=True)
    for line in sys.stdin:
        verb, *words = line.split()
        if verb == "put":
            path, text = words
            client.ensure_path(path)
            client.set(path, text.encode())
            print("DONE", flush=True)
        elif verb == "get":
            print("DATA", client.get(words[0])[0].decode(), flush=True)
        else:
            print("CHANGES", len(changes), flush=True)
    client.stop()


main(*sys.argv[1:])
