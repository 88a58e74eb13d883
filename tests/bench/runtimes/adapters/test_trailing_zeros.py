"""The warning about zeros at the end of a file needs a server that really failed to start on them."""

import sys

import pytest
from traced import needs_tracer

from splitbrain import Fault, run

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.long]

SERVER = """
import os, socket, sys, time
logs = [open(f"log{number}", "ab+", buffering=0) for number in range(100)]  # So many that one surely gets zeros.
os.sync()
if any(open(log.name, "rb").read().endswith(b"\\0") for log in logs):
    print("found zeros", flush=True)
    REACTION
for log in logs:
    log.write(b"x" * 5000)
listener = socket.create_server((sys.argv[1], 7000))
values = {}
while True:
    with listener.accept()[0] as connection:
        match connection.recv(100).split():
            case [b"SET", key, value]:
                values[key] = value
                connection.sendall(b"OK\\n")
            case [b"GET", key]:
                connection.sendall(values.get(key, b"NONE") + b"\\n")
"""
DECLARATION = f"""
from splitbrain import Lines, store
client = Lines(write="SET {{key}} {{value}}", read="GET {{key}}", ok="OK", missing="NONE", keep_alive=False)
system = store("{sys.executable} -I -S server.py {{address}}", port=7000, servers=1, client=client)
"""


@pytest.mark.parametrize(
    ("reaction", "warns"),
    [("sys.exit(1)", True), ("time.sleep(2)", False), ("pass", False)],
    ids=["exits", "stopped while starting", "stopped after starting"],
)
def test_a_stop_signal_is_not_a_failure_to_start(tmp_path, reaction, warns):
    (tmp_path / "server.py").write_text(SERVER.replace("REACTION", reaction))
    declaration = tmp_path / f"{tmp_path.name}.py"
    declaration.write_text(DECLARATION)
    faults = [
        Fault(unit=0, family="power", at="200ms", lasts="100ms", delay="1ms"),
        Fault(unit=1, family="deploy", at="1500ms", lasts="100ms"),
    ]
    result = run(str(declaration), seed=1, schedule=faults, time="3s", rate=5, clients=1)
    assert any(line.text == "found zeros" for line in result.servers.logs)
    assert any("left zeros" in warning for warning in result.record.warnings) == warns
