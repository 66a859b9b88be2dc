"""One machine of a database cluster: Patroni with its PostgreSQL.

Arguments: its name, the addresses of ZooKeeper, the port of PostgreSQL and the port of Patroni's API.
Each line is an SQL statement. It is answered with `SQL ok` and the first value of the result, or with
`SQL refused` and the reason.

The machine has namespaces of its own. So all its processes end when it is killed, as in a power failure,
and PostgreSQL, which refuses to run as root, sees another user.
"""

import glob
import json
import os
import signal
import subprocess
import sys

import psycopg

NOBODY = 65534


def enter_namespaces():
    options = f"--user --map-user={NOBODY} --map-group={NOBODY} --ipc --pid --fork --kill-child --mount-proc"
    os.execvp("unshare", ["unshare", *options.split(), sys.executable, "-u", *sys.argv])


def postgresql_programs():
    servers = glob.glob("/usr/lib/postgresql/*/bin/postgres")
    if not servers:
        sys.exit("no server below /usr/lib/postgresql; run `apt-get install postgresql`")
    return os.path.dirname(max(servers))


def settings(name, zookeeper, database_port, api_port):
    database = f"127.0.0.1:{database_port}"
    api = f"127.0.0.1:{api_port}"
    return {
        "scope": "orders",
        "name": name,
        "zookeeper": {"hosts": zookeeper.split(",")},
        "restapi": {"listen": api, "connect_address": api},
        "watchdog": {"mode": "off"},
        "bootstrap": {
            # The shortest timeout that Patroni allows. It becomes that of the session.
            "dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 5, "postgresql": {"use_pg_rewind": True}},
            "initdb": ["data-checksums", "no-sync", {"locale": "C"}, {"encoding": "UTF8"}],
        },
        "postgresql": {
            "listen": database,
            "connect_address": database,
            "bin_dir": postgresql_programs(),
            "data_dir": os.path.abspath("data"),
            "pgpass": os.path.abspath("pgpass"),
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
            "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
            "parameters": {
                "unix_socket_directories": "",
                "shared_buffers": "16MB",
                # A killed server would leave its files in /dev/shm.
                "dynamic_shared_memory_type": "mmap",
            },
        },
    }


def execute(port, statement):
    try:
        address = {"host": "127.0.0.1", "port": port, "user": "postgres", "connect_timeout": 10}
        with psycopg.connect(**address, autocommit=True) as connection:
            result = connection.execute(statement)
            return f"ok {result.fetchone()[0]}" if result.description else "ok"
    except psycopg.Error as error:
        return "refused " + " ".join(str(error).split())


def main(name, zookeeper, database_port, api_port):
    if os.getpid() != 1:
        enter_namespaces()
    # Patroni reads YAML, of which JSON is a part.
    with open("patroni.yml", "w") as file:
        json.dump(settings(name, zookeeper, database_port, api_port), file)
    subprocess.Popen([sys.executable, "-m", "patroni", "patroni.yml"], stdin=subprocess.DEVNULL, stdout=sys.stderr)
    # The first process of a namespace inherits PostgreSQL. Patroni would take its zombie for a running server.
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    for statement in sys.stdin:
        print("SQL", execute(database_port, statement))


main(*sys.argv[1:])
