"""A peer with the configuration client of nacos-sdk-python. The protocol is described in
tests/interop/java/nacosclient/src/org/orana/interop/NacosConfigPeer.java."""

import asyncio
import os
import sys

from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService


async def main():
    address, *options = sys.argv[1:]
    options = dict(option.split("=", 1) for option in options)
    # The client writes its files to the working directory, which belongs to this program.
    builder = ClientConfigBuilder().server_address(address).log_dir("log").cache_dir("cache")
    builder = builder.namespace_id(options.get("namespace", ""))
    builder = builder.username(options.get("username")).password(options.get("password"))
    configs = await NacosConfigService.create_config_service(builder.build())
    say("READY")
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    while line := await lines.readline():
        try:
            await obey(configs, *line.decode().split())
        except Exception as error:
            say("ERROR", error)


async def obey(configs, word, data_id, group, text="", md5=""):
    param = ConfigParam(data_id=data_id, group=group, content=text, cas_md5=md5)
    if word == "PUBLISH":
        say("PUBLISHED", str(await configs.publish_config(param)).lower())
    elif word == "REPLACE":
        try:
            await configs.publish_config(param)
            say("PUBLISHED true")
        except Exception:
            say("PUBLISHED false")
    elif word == "GET":
        say("TEXT", await configs.get_config(param) or "")
    elif word == "REMOVE":
        say("REMOVED", str(await configs.remove_config(param)).lower())
    elif word == "LISTEN":

        async def heard(_tenant, group, data_id, content):
            say("CHANGED", data_id, group, content or "")

        await configs.add_listener(data_id, group, heard)
        say("LISTENING")
    else:
        say("ERROR unknown command", word)


def say(*words):
    print(*words, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
    # Tasks of the client may still be running.
    sys.stdout.flush()
    os._exit(0)
