"""A client that waits for a lock and keeps it. Argument: ADDRESS.

It prints `LOCKED` when it has the lock. Each line on standard input is answered with `STATE NAME`: CONNECTED while
the client believes that it has the lock, SUSPENDED while it cannot know, and LOST when its session has ended.
"""

import sys

from kazoo.client import KazooClient, KazooState

SESSION_SECONDS = 6
START_SECONDS = 60


def main(address):
    client = KazooClient(address, timeout=SESSION_SECONDS)
    client.start(timeout=START_SECONDS)
    changes = []
    client.add_listener(changes.append)
    client.Lock("/kazoo-lock").acquire()
    print("LOCKED", flush=True)
    for _ in sys.stdin:
        # After the end of its session, the client connects with a new one, which has no lock.
        print("STATE", KazooState.LOST if KazooState.LOST in changes else client.state, flush=True)
    client.stop()


main(*sys.argv[1:])
