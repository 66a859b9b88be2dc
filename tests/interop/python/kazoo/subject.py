"""Replaces `kazoo.testing.common`, with which kazoo's tests start a ZooKeeper cluster. Here, the test has already started
the servers. It also stops and restarts them."""

# Set by suite.py before it loads kazoo's tests.
stage = None
addresses = []


class Server:
    def __init__(self, number, address):
        self.address = address
        self.running = True
        self._number = number

    def stop(self):
        stage.stop_server(self._number)
        self.running = False

    def run(self):
        if not self.running:
            stage.start_server(self._number)
            self.running = True


class ZookeeperCluster:
    def __init__(self, size, **_about_servers_that_are_not_started_here):
        assert size == len(addresses), f"there are {len(addresses)} servers"
        self._servers = [Server(number, address) for number, address in enumerate(addresses)]

    def __getitem__(self, index):
        return self._servers[index]

    def __iter__(self):
        return iter(self._servers)

    def start(self):
        for server in self:
            server.run()

    def terminate(self):
        """Called after each class of tests. The server keeps running; the test stops it."""

    def get_logs(self):
        return []
