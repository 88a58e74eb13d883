"""Past a limit, a command is refused or a run is stopped, with a message and without using up the memory."""

import re
import subprocess
import sys
from pathlib import Path

import flooding
import pytest
from kv_project import COMMAND

from splitbrain import Test, UsageError, run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.maelstrom.process_node import ProcessNode
from splitbrain.bench.runtimes.nodes.links import OutgoingLinks
from splitbrain.errors import ContractError
from splitbrain.support import limits

pytestmark = pytest.mark.usefixtures("in_tmp_path")

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "limits.md"


def test_the_manual_has_the_same_limits():
    rows = re.findall(r"(?m)^\| (\w[^|]*?) \| ([\d,]+)( MB)? \|", PAGE.read_text())
    stated = [int(number.replace(",", "")) * (limits.MEGABYTE if unit else 1) for _, number, unit in rows]
    sizes = [*limits.MAX_SIZES.values(), limits.MAX_JOBS, limits.MAX_CAMPAIGN_TESTS]
    assert stated == [*sizes, limits.MAX_RESPONSE_BYTES, *limits.QUOTAS.values()]


@pytest.mark.parametrize(("name", "limit"), limits.MAX_SIZES.items())
@pytest.mark.parametrize("mode", ["simulated", "real"])
def test_python_refuses_a_size_past_its_limit(name, limit, mode):
    with pytest.raises(UsageError, match=f"^{name} is {limit + 1:,}: expected at most {limit:,}"):
        run(Test("raft", mode=mode, **{name: limit + 1}))


@pytest.mark.parametrize(
    "command", ["run raft --clients 1000000", "explore raft --keys 1000000000", "campaign raft -j 100000"]
)
def test_a_command_refuses_a_size_past_its_limit(cli, command):
    result = cli(command)
    assert result.exit_code == BAD_INPUT
    assert "; reduce it" in result.stderr


@pytest.mark.parametrize("keys", ["servers = [3, 1000]", f"keys = {[*range(1, 200)]}\nclients = {[*range(1, 200)]}"])
def test_a_campaign_file_is_refused_past_a_limit(cli, keys):
    Path("big.toml").write_text(f'system = "raft"\n{keys}\n')
    result = cli("campaign big.toml")
    assert result.exit_code == BAD_INPUT
    assert "; reduce it" in result.stderr


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs ulimit -v")
def test_the_refusal_needs_little_memory():
    command = ["sh", "-c", 'ulimit -v 400000 && exec "$@"', "sh", *COMMAND, "run", "raft", "--keys", "1000000000"]
    assert "expected at most 100,000" in subprocess.run(command, capture_output=True, text=True).stderr


@pytest.mark.parametrize("mode", ["simulated", pytest.param("real", marks=[pytest.mark.slow, pytest.mark.real_time])])
def test_a_flooded_log_stops_the_run(monkeypatch, tmp_path, mode):
    monkeypatch.setenv(limits.LOG_QUOTA, "1")
    result = run(flooding.nodes, tmp_path / "run", mode=mode, faults="none", seed=1)
    assert result.grade == "interrupted"
    assert "s1 has printed more than 1 MB" in result.record.sentence
    assert (result.directory / "nodes" / "s1.log").stat().st_size < 1.01 * limits.MEGABYTE


@pytest.mark.slow
@pytest.mark.real_time
@pytest.mark.parametrize(
    ("system", "options"),
    [
        (flooding.in_service, {}),
        (flooding.in_store, {"mode": "real", "network": "loopback"}),
        ("maelstrom", {"mode": "real", "binaries": {"node": "sh -c 'yes retrying >&2'"}}),
    ],
    ids=["service", "store", "maelstrom"],
)
def test_a_flood_during_the_start_is_an_error(monkeypatch, system, options):
    monkeypatch.setenv(limits.LOG_QUOTA, "1")
    with pytest.raises(limits.LogLimitError):
        run(system, faults="none", seed=1, servers=1, **options)


def test_an_endless_line_of_a_maelstrom_program_is_an_error(tmp_path):
    node = ProcessNode("n0", ["node"], tmp_path / "n0", tmp_path / "n0.log", print, print)
    chunk = b" " * limits.MEGABYTE
    for _ in range(limits.MAX_RESPONSE_BYTES // len(chunk)):
        assert node.lines(chunk) == []
    with pytest.raises(ContractError, match="n0 wrote a line of more than 16 MB"):
        node.lines(b" ")


def test_links_between_clients_are_created_on_first_use():
    links = OutgoingLinks("c0", ["s1", "c0", "c1"], unusual={"c0", "c1"}, ordered=True)
    assert [*links] == ["s1"]
    assert links["c1"].ordered
    assert links["c1"] is links["c1"]
    with pytest.raises(KeyError):
        links["c2"]
