"""Generates a client from the server's OpenAPI document, lists the services and drains an instance.

Arguments: the URL of the server, and a token.
"""

import os
import subprocess
import sys
import tempfile

url, token = sys.argv[1:]
directory = tempfile.mkdtemp(dir=os.environ["HOME"])
settings = os.path.join(directory, "settings.yaml")
with open(settings, "w") as output:
    # The generator sends a body that is no JSON only as bytes, and reads one only if its type is a known text.
    output.write("content_type_overrides: {text/plain: application/octet-stream, application/x-ndjson: text/html}")
# The generator formats its output with a program beside the interpreter.
os.environ["PATH"] += os.pathsep + os.path.dirname(sys.executable)
subprocess.run(
    [sys.executable, "-m", "openapi_python_client", "generate", "--url", f"{url}/v1/openapi.json"]
    + ["--config", settings, "--meta", "none"]
    + ["--output-path", os.path.join(directory, "orana_client"), "--fail-on-warning"],
    check=True,
    stdout=sys.stderr,
)
sys.path.insert(0, directory)

from orana_client import AuthenticatedClient
from orana_client.api.drains import start_drain
from orana_client.api.services import list_services
from orana_client.models import DrainState, ProblemCode, ServiceState, StartDrain

client = AuthenticatedClient(base_url=url, token=token)


def shop():
    (service,) = list_services.sync(client=client, q="shop").services
    return service


assert (shop().group, shop().state, shop().serving) == ("DEFAULT_GROUP", ServiceState.OK, 2), shop()
drain = start_drain.sync(client=client, body=StartDrain(address="127.0.0.2:80", wait="1m"))
assert drain.state == DrainState.SAFE, drain
assert (shop().state, shop().serving) == (ServiceState.DEGRADED, 1), shop()
refusal = start_drain.sync(client=client, body=StartDrain(address="127.0.0.3:80"))
assert (refusal.code, refusal.services) == (ProblemCode.LAST_INSTANCE, ["shop"]), refusal
print("RESULT ok")
