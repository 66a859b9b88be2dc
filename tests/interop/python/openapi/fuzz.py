"""Sends generated requests to all routes with schemathesis. No answer may be a 5xx or differ from its schema.

Arguments: the URL of the server, and a token.
"""

import os
import subprocess
import sys

url, token = sys.argv[1:]
# Without real names, almost all answers would be 404.
KNOWN_NAMES = """
[[operations]]
include-path-regex = "^/v1/services/"
parameters = { "path.id" = "a.Stock::", "path.address" = "127.0.0.4:1" }

[[operations]]
include-path-regex = "^/v1/applications/"
parameters = { "path.name" = "stock" }

[[operations]]
include-path-regex = "^/v1/(addresses|drains)/"
parameters = { "path.host" = "127.0.0.4", "path.address" = "127.0.0.4" }

[[operations]]
include-path-regex = "^/v1/configs/"
parameters = { "path.namespace" = "public", "path.group" = "G", "path.data_id" = "shop.yaml", "path.number" = "1" }

[[operations]]
include-path-regex = "^/v1/rules/"
parameters = { "path.data_id" = "a.Stock::.configurators", "path.number" = "1" }

[[operations]]
include-path-regex = "^/v1/instances/"
parameters = { "path.service" = "shop", "query.wait" = "1ms" }
"""


def run(name, configuration, *options):
    file = os.path.join(os.environ["HOME"], f"{name}.toml")
    with open(file, "w") as output:
        output.write(configuration)
    command = [os.path.join(os.path.dirname(sys.executable), "schemathesis"), "--config-file", file, "run"]
    command += [f"{url}/v1/openapi.json", "--header", f"Authorization: Bearer {token}"]
    command += ["--checks", "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"]
    command += ["--phases", "fuzzing", "--max-examples", "20", "--seed", "1", "--suppress-health-check", "all"]
    # Streams of events do not end, and the token of this script must stay.
    command += ["--exclude-path-regex", "^/v1/(events|audit/stream)$", "--exclude-operation-id", "revoke_token", *options]
    return subprocess.run(command, cwd=os.environ["HOME"], stdout=sys.stderr).returncode == 0


passed = [
    run("reads", KNOWN_NAMES, "--include-method", "GET"),
    run("writes", KNOWN_NAMES, "--exclude-method", "GET"),
    run("unknown", "", "--include-path-regex", r"\{"),
]
print("RESULT", "ok" if all(passed) else "failed; the log of the peer has the requests")
