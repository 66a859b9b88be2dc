"""Logs in, creates a node and prints `CREATED`. Arguments: ADDRESS login=USER:PASSWORD.

Then reads each path on its standard input, and prints `READ CHILDREN BYTES`."""

import sys

from kazoo.client import KazooClient

address, login = sys.argv[1:]
client = KazooClient(address, auth_data=[("digest", login.removeprefix("login="))])
client.start()
print("CREATED", client.create("/kazoo", ephemeral=True), flush=True)
for path in map(str.strip, sys.stdin):
    try:
        print("READ", len(client.get_children(path)), len(client.get(path)[0] or b""), flush=True)
    except Exception as error:
        print("READ failed:", repr(error), flush=True)
client.stop()
