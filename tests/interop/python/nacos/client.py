"""A peer with the Python client nacos-sdk-python. A test sends commands, and the program prints the results. The protocol
is described in tests/interop/go/nacos/main.go."""

import asyncio
import os
import sys

from v2.nacos import (
    ClientConfigBuilder,
    DeregisterInstanceParam,
    ListInstanceParam,
    NacosNamingService,
    RegisterInstanceParam,
    SubscribeServiceParam,
)


async def main():
    address, *options = sys.argv[1:]
    options = pairs(options)
    # The client writes its files to the working directory, which belongs to this program.
    builder = ClientConfigBuilder().server_address(address).log_dir("log").cache_dir("cache")
    builder = builder.username(options.get("username")).password(options.get("password"))
    try:
        naming = await NacosNamingService.create_naming_service(builder.build())
    except Exception as error:
        say("ERROR", error)
        return 1
    say("READY")
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    while line := await lines.readline():
        word, service, *rest = line.decode().split()
        try:
            await obey(naming, word, service, rest)
        except Exception as error:
            say("ERROR", error)
    await naming.shutdown()
    return 0


async def obey(naming, word, service, rest):
    if word == "REGISTER":
        ip, port, *metadata = rest
        await naming.register_instance(
            RegisterInstanceParam(service_name=service, ip=ip, port=int(port), metadata=pairs(metadata))
        )
        say("REGISTERED")
    elif word == "DEREGISTER":
        ip, port = rest
        await naming.deregister_instance(DeregisterInstanceParam(service_name=service, ip=ip, port=int(port)))
        say("DEREGISTERED")
    elif word == "SUBSCRIBE":

        async def heard(instances):
            say("LIST", service, *ports(instances))

        await naming.subscribe(SubscribeServiceParam(service_name=service, subscribe_callback=heard))
        say("SUBSCRIBED")
    elif word == "SELECT":
        say("SELECTED", *ports(await selected(naming, service)))
    elif word == "METADATA":
        port, key = rest
        found = [each for each in await selected(naming, service) if each.port == int(port)]
        say("METADATA", found[0].metadata.get(key, "")) if found else say("ERROR", port, "is not there")
    else:
        say("ERROR unknown command", word)


async def selected(naming, service):
    return await naming.list_instances(ListInstanceParam(service_name=service, healthy_only=True))


def ports(instances):
    return sorted(each.port for each in instances)


def pairs(words):
    return dict(word.split("=", 1) for word in words)


def say(*words):
    print(*words, flush=True)


if __name__ == "__main__":
    code = asyncio.run(main())
    # Tasks of the client may still be running.
    sys.stdout.flush()
    os._exit(code)
