"""A `Process` client finds a retry bug in a Go store's client library, and passes once it is fixed."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer, require

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.servers]

DECLARATION = """
from splitbrain import Process, store

clerk = Process(
    command="./kv clerk {endpoint} {client}",
    write="put {key} {value}",
    append="append {key} {value}",
    read="get {key}",
)
system = store("./kv server {endpoint}", client=clerk, port=7000, servers=1, durable=False)
"""


def exit_code_of(options: str) -> int:
    subprocess.run(["go", "build", "-o", "kv", "kv.go", "main.go"], check=True)
    command = [sys.executable, "-m", "splitbrain", "run", "kvstore.py", "--seed", "1", *options.split()]
    return subprocess.run(command).returncode  # Other tests import a different `kvstore`.


@pytest.mark.long
def test_a_retry_bug_is_found_and_fixed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require("go")
    shutil.copytree(Path(__file__).with_name("retrying_clerk"), tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    Path("kvstore.py").write_text(DECLARATION)

    assert exit_code_of("--faults none --operations 50") == 0
    assert exit_code_of("--until-failure") == 1
    source = Path("kv.go")
    source.write_text(source.read_text().replace("\tfor {\n\t\tc.sequence++\n", "\tc.sequence++\n\tfor {\n"))
    assert exit_code_of("--faults partition,packets.reset --time 5s --seeds 3") == 0
