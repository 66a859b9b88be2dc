"""Logs in, creates a node and prints `CREATED`. Arguments: ADDRESS login=USER:PASSWORD."""

import sys

from kazoo.client import KazooClient

address, login = sys.argv[1:]
client = KazooClient(address, auth_data=[("digest", login.removeprefix("login="))])
client.start()
print("CREATED", client.create("/kazoo", ephemeral=True), flush=True)
client.stop()
