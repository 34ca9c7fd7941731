"""Sends random requests to a testnet for some seconds, as its API describes them.

Fails on a server error, or if an answer is not as described. It needs `schemathesis` beside Python.
"""

import subprocess
import sys
from pathlib import Path

from harness.program import binary, sandbox

# The stream of events has no end.
OPTIONS = """--exclude-path /v1/events --phases coverage,fuzzing --max-time 15 --continue-on-failure --warnings off
    --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"""

with sandbox(binary()) as program:
    url = program.start_testnet()["nodes"][0]["http"]
    words = [str(Path(sys.executable).with_name("schemathesis")), "run", f"{url}/openapi.json", *OPTIONS.split()]
    subprocess.run(words, cwd=program.folder, env=program.env, check=True)
