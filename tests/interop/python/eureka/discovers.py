"""Registers an application in Eureka with py_eureka_client, and prints discovered instances.

    discovers.py SERVICE_URL OWN_PORT

For each line with an application name, it prints the addresses of its available instances.
"""

import sys

from py_eureka_client.eureka_client import EurekaClient, INSTANCE_STATUS_UP
import asyncio


async def main(server, port):
    client = EurekaClient(
        eureka_server=server,
        app_name="python",
        instance_host="127.0.0.1",
        instance_ip="127.0.0.1",
        instance_port=port,
        renewal_interval_in_secs=2,
        duration_in_secs=6,
    )
    await client.start()
    print("READY", flush=True)
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        await asyncio.sleep(0)
        from py_eureka_client import eureka_client

        found = await eureka_client.get_application(server, line.strip())
        up = [each for each in found.instances if each.status == INSTANCE_STATUS_UP]
        print("FOUND", *(f"{each.hostName}:{each.port.port}" for each in up), flush=True)
    await client.stop()


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
