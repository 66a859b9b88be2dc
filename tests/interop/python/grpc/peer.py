"""A peer with gRPC for Python.

    peer.py serve PORT identity|gzip    offers `Talk`, prints READY, and ends with its standard input
    peer.py check PORT identity|gzip    calls `Talk` and the services of every port there, prints RESULT ok or RESULT
                                        and the failed checks
"""

import pathlib
import sys
import time
from concurrent import futures

import grpc
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

sys.path.insert(0, str(pathlib.Path(__file__).parent))
messages, services = grpc.protos_and_services("talk.proto")
Word = messages.Word

SIZES = [("grpc.max_receive_message_length", 9 << 20), ("grpc.max_send_message_length", 9 << 20)]


def obey(text, context):
    """Carries out the orders that talk.proto describes."""
    if text.startswith("status:"):
        _, code, message = text.split(":", 2)
        context.abort(next(known for known in grpc.StatusCode if known.value[0] == int(code)), message)
    if text.startswith("throw:"):
        raise RuntimeError(text.removeprefix("throw:"))
    if text.startswith("sleep:"):
        time.sleep(int(text.removeprefix("sleep:")) / 1000)


class Talk(services.TalkServicer):
    def Echo(self, word, context):
        obey(word.text, context)
        for name, value in context.invocation_metadata():
            if name.startswith("peer-"):
                word.heard[name.removesuffix("-bin")] = value if isinstance(value, str) else value.decode()
        context.set_trailing_metadata([("peer-reply", word.text)])
        return word

    def Count(self, word, context):
        for number in range(1, word.number + 1):
            yield Word(text=word.text, number=number, data=word.data)
        obey(word.text, context)

    def Join(self, words, context):
        texts, size = [], 0
        for word in words:
            obey(word.text, context)
            texts.append(word.text)
            size += len(word.data)
        return Word(text=",".join(texts), number=len(texts), size=size)

    def Chat(self, words, context):
        for word in words:
            obey(word.text, context)
            if word.text == "bye":
                return
            yield word


def serve(port, compression):
    server = grpc.server(futures.ThreadPoolExecutor(8), options=SIZES, compression=compression)
    services.add_TalkServicer_to_server(Talk(), server)
    server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    print("READY", flush=True)
    sys.stdin.read()
    server.stop(None)


def status(call):
    """The status and its text with which a call ends."""
    try:
        answer = call()
        if hasattr(answer, "__next__"):
            list(answer)
        return 0, ""
    except grpc.RpcError as error:
        return error.code().value[0], error.details()


def unary(talk):
    metadata = [("peer-a", "1"), ("peer-b-bin", "ü".encode())]
    answer, call = talk.Echo.with_call(Word(text="hi", number=3), metadata=metadata)
    yield "echo", (answer.text, answer.number, dict(answer.heard)), ("hi", 3, {"peer-a": "1", "peer-b": "ü"})
    yield "trailing metadata", dict(call.trailing_metadata()).get("peer-reply"), "hi"
    yield "status", status(lambda: talk.Echo(Word(text="status:5:gone ü, 100 %"))), (5, "gone ü, 100 %")
    yield "error", status(lambda: talk.Echo(Word(text="throw:no idea"))), (2, "no idea")
    yield "deadline", status(lambda: talk.Echo(Word(text="sleep:3000"), timeout=0.3))[0], 4
    yield "5 MB", len(talk.Echo(Word(data=b"x" * 5_000_000)).data), 5_000_000
    yield "message over the limit", status(lambda: talk.Echo(Word(data=b"x" * 8_500_000)))[0], 8
    calls = [talk.Echo.future(Word(text=str(number))) for number in range(300)]
    yield "many calls at once", [call.result().text for call in calls], [str(number) for number in range(300)]


def streams(talk):
    yield "count", [word.number for word in talk.Count(Word(number=100))], list(range(1, 101))
    yield "status after messages", status(lambda: talk.Count(Word(text="status:9:late", number=2))), (9, "late")
    joined = talk.Join(Word(text=str(number), data=b"12") for number in range(100))
    yield "join", (joined.number, joined.size), (100, 200)
    yield "join without messages", talk.Join(iter(())).number, 0
    yield "status before the end", status(lambda: talk.Join(iter([Word(text="status:8:full")] * 3))), (8, "full")
    heard = []

    def ask():
        for number in range(50):
            yield Word(text="ping", number=number)
            while len(heard) <= number:
                time.sleep(0.001)
        yield Word(text="bye")

    for word in talk.Chat(ask()):
        heard.append(word.number)
    yield "chat", heard, list(range(50))
    endless = talk.Count(Word(number=10**9, data=b"x" * 1000))
    next(endless)
    endless.cancel()
    yield "call after a cancelled stream", talk.Echo(Word(text="again")).text, "again"


def services_of_every_port(channel):
    health = health_pb2_grpc.HealthStub(channel)
    for service in "", "org.example.peer.Talk":
        yield "health", health.Check(health_pb2.HealthCheckRequest(service=service)).status, 1
    known = DescriptorPool(ProtoReflectionDescriptorDatabase(channel))
    methods = known.FindServiceByName("org.example.peer.Talk").methods_by_name
    yield "reflection", sorted(methods), ["Chat", "Count", "Echo", "Join"]
    for path in "/org.example.peer.Talk/Nothing", "/org.example.Other/Nothing":
        yield path, status(lambda: channel.unary_unary(path)(b""))[0], 12


def check(port, compression):
    channel = grpc.insecure_channel(f"127.0.0.1:{port}", options=SIZES, compression=compression)
    talk = services.TalkStub(channel)
    failed = []
    for checks in unary(talk), streams(talk), services_of_every_port(channel):
        for name, found, expected in checks:
            print(name, flush=True)
            if found != expected:
                failed.append(f"{name}: {str(found)[:200]} in place of {str(expected)[:200]}")
    print("RESULT", "; ".join(failed) or "ok", flush=True)


if __name__ == "__main__":
    _, command, port, encoding = sys.argv
    compression = {"identity": None, "gzip": grpc.Compression.Gzip}[encoding]
    {"serve": serve, "check": check}[command](port, compression)
