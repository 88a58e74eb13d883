"""The simulated kernel behaves as this machine does, or refuses; the README of services says which of the two."""

import json
import re
import subprocess
import sys
from collections import Counter
from importlib.util import find_spec
from pathlib import Path

import called_service
import kernel_conformance
import pytest
from asked_service import simulated

from splitbrain import ContractError

MANUAL = (Path(__file__).parents[3] / "docs/reference/services.md").read_text()
ROWS = MANUAL.partition("| feature | status | example |\n|---|---|---|\n")[2].partition("\n\n")[0].split("\n")

KNOWN = {
    "ssl_(match_failed|verified|verify_failed)": "simulated TLS checks no certificates",
    "sendfile_.*close_peer_in_the_middle": "the window of a connection does not follow SO_SNDBUF",
}
"""The tests of asyncio that fail in the simulator, each with the reason."""

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="the simulated kernel follows Linux")


def compare_with_kernel(*suites: str) -> list[list[str]]:
    done = subprocess.run([sys.executable, kernel_conformance.__file__, *suites], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.split("|")[1].strip())
def test_the_table_of_the_manual_is_true(row: str) -> None:
    _, status, example = row.strip("| `").split(" | ")
    with simulated(called_service.system) as asked:
        if status == "simulated":
            assert asked.ask("evaluate", "s1", example.strip("`")) is True
        else:
            with pytest.raises(ContractError, match="which is not simulated"):
                asked.ask("evaluate", "s1", example.strip("`"))


@on_linux
@pytest.mark.slow
@pytest.mark.sample
def test_tiny_programs_behave_as_on_this_machine() -> None:
    others = [case for case in compare_with_kernel("programs") if case[1] != "passed"]
    assert [case[:2] for case in others] == [["other_process", "refused"]], others


@on_linux
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_tests_of_asyncio_pass_in_a_node() -> None:
    if find_spec("test") is None or find_spec("test.test_asyncio") is None:
        pytest.skip("this Python comes without its tests")
    cases = compare_with_kernel(*kernel_conformance.SUITES)
    counts = Counter(outcome for _, outcome, _ in cases)
    print(dict(counts))  # noqa: T201
    assert [case for case in cases if case[1] == "hangs"] == []
    assert [case for case in cases if case[1] == "failed" and not re.search("|".join(KNOWN), case[0])] == []
    assert counts["passed"] >= 0.82 * len(cases) > 500
    assert counts["failed"] <= 0.03 * len(cases)
