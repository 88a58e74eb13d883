"""The warning about zeros at the end of a file needs a server that really failed to start on them."""

import sys

import pytest
from traced import needs_tracer

from splitbrain import Fault, run

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.long]

SERVER = """
import os, socket, sys, time
logs = [open(f"log{number}", "ab+", buffering=0) for number in range(30)]  # So many that one surely gets zeros.
os.sync()
if any(open(log.name, "rb").read().endswith(b"\\0") for log in logs):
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
    faults = []
    for turn in range(6):  # Successive power failures go through the patterns of data loss.
        faults.append(Fault(unit=2 * turn, family="power", at=f"{turn}.2s", lasts="100ms", delay="1ms"))
        faults.append(Fault(unit=2 * turn + 1, family="deploy", at=f"{turn}.7s", lasts="100ms"))
    result = run(str(declaration), seed=1, schedule=faults, time="7s", rate=5, clients=1)
    assert any(loss.has_zeros for effect in result.record.effects for loss in effect.losses)
    assert any("left zeros" in warning for warning in result.record.warnings) == warns
