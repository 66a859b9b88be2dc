"""An application with py_eureka_client that registers itself and prints the instances that its client knows.

    application.py SERVICE_URL OWN_PORT

The commands and the output are those of EurekaApplication.java. `STATUS status` registers again with that status.
"""

import asyncio
import sys

from py_eureka_client.eureka_client import EurekaClient


async def main(server, port):
    client = EurekaClient(
        eureka_server=server,
        app_name="python",
        instance_host="127.0.0.1",
        instance_ip="127.0.0.1",
        instance_port=port,
        renewal_interval_in_secs=1,
        duration_in_secs=5,
        metadata={"written_in": "Python"},
    )
    await client.start()
    print("READY", flush=True)
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        if line.startswith("STATUS "):
            await client.register(status=line.split()[1])
            continue
        instances = client.applications.get_application(line.strip()).instances
        for each in instances:
            print("INSTANCE", each.hostName, each.port.port, each.status, each.metadata, flush=True)
        print("END", len(instances), flush=True)
    await client.stop()


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
