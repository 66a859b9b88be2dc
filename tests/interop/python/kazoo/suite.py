"""Runs the test suite that is part of the kazoo package against the tested server.

LEFT_OUT lists the excluded tests: they need features that the server does not have.
"""

import os
import sys

import pytest
from _pytest.runner import runtestprotocol

import stage as stages
import subject

PLAYED = [
    "barrier",
    "cache",
    "client",
    "connection",
    "counter",
    "election",
    "interrupt",
    "lease",
    "lock",
    "partitioner",
    "party",
    "queue",
    "watchers",
]

# Excluded modules: build (packaging of kazoo), eventlet_handler and gevent_handler (the same tests with other thread
# types in the client), sasl (not supported), and exceptions, hosts, paths, retry, security, selectors_select,
# threading_handler, utils (they need no server).
LEFT_OUT = {
    "TestReadOnlyMode": "needs an ensemble that loses its quorum",
    "TestReconfig": "changes the members of an ensemble",
    "TestSSLClient": "TLS",
}
# The same for a single server.
LEFT_OUT_ALONE = {
    "test_update_host_list": "needs a second server",
}


# Tests that depend on the speed of the server or the machine. Each has up to three attempts.
RACES = {
    "test_connection_dropped": "a fast server answers before the client closes its connection",
    "test_request_queuing_session_expired": "the server has to be back within 5 s",
    "test_request_queuing_session_recovered": "the server has to be back within 5 s",
}


class Reporter:
    """Reports the result of each test. A skipped test counts as failed, so that no test is skipped unnoticed."""

    def __init__(self, stage, left_out):
        self._stage = stage
        self._left_out = left_out
        self._seconds = {}
        self._failed = set()

    def pytest_collection_modifyitems(self, items):
        items[:] = [item for item in items if self._left_out.isdisjoint(item.nodeid.split("::"))]

    def pytest_collectreport(self, report):
        if report.failed:
            self._stage.failed(report.nodeid, report.longrepr)

    def pytest_runtest_protocol(self, item, nextitem):
        if item.name not in RACES:
            return None
        for _ in range(3):
            item._initrequest()
            reports = runtestprotocol(item, nextitem=nextitem, log=False)
            if all(report.passed for report in reports):
                break
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        return True

    def pytest_runtest_logreport(self, report):
        file, _line, test = report.location
        name = f"{os.path.basename(file)}::{test}"
        self._seconds[name] = self._seconds.get(name, 0) + report.duration
        if not report.passed and name not in self._failed:
            self._failed.add(name)
            self._stage.failed(name, getattr(report.longrepr, "reprcrash", report.longrepr))
        if report.when == "teardown" and name not in self._failed:
            self._stage.passed(name, self._seconds[name])


def main():
    addresses, _product = sys.argv[1:]
    stage = stages.Stage()
    # The output of pytest goes to the log.
    os.dup2(2, 1)
    subject.stage = stage
    subject.addresses = addresses.split(",")
    is_alone = len(subject.addresses) == 1
    # Required by kazoo's test harness, although it starts no server here.
    os.environ.update(ZOOKEEPER_VERSION="3.8.0", ZOOKEEPER_CLUSTER_SIZE=str(len(subject.addresses)))
    os.environ.pop("CI", None)
    sys.modules["kazoo.testing.common"] = subject
    left_out = LEFT_OUT.keys() | (LEFT_OUT_ALONE.keys() if is_alone else set())
    modules = [f"kazoo.tests.test_{name}" for name in PLAYED]
    pytest.main(["-q", "-p", "no:cacheprovider", "--pyargs", *modules], plugins=[Reporter(stage, left_out)])
    stage.end()


if __name__ == "__main__":
    main()
