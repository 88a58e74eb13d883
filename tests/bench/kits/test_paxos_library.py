"""The unixrpc kit's lab for the Paxos library, and the reports of a protocol violation."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import UsageError
from splitbrain.bench.cli.new import command as new
from splitbrain.bench.kits.unixrpc import detect

SOURCE = (Path(__file__).with_name("stand_ins") / "go/paxos_library/paxos/paxos.go").read_text()
STATUS_RETURNS_BOOL = {"Decided Fate = 0, 1": "Decided = false, true", "(Fate,": "(bool,", "Decided": "yes"}
HARMLESS_DISAGREEMENT = {
    "return Decided, value": 'return Decided, strings.Replace(value.(string), "via", fmt.Sprint(px.me), 1)',
    '"sync"': '"strings"; "sync"',
}
"""Each peer alters a part of the value that the service ignores, so only the invariant fails."""
SKELETON = """package kvpaxos
import "paxos"
func (kv *KVPaxos) Get(args *GetArgs, reply *GetReply) error { return nil }
"""
PARTITION = {"family": "partition", "shape": "isolate", "on": "n1", "at": "1s", "lasts": "1500ms"}
RUN = "run splitbrain_paxos_library.py --seed 1 -j 1"
WITH_PARTITION = f"{RUN} --time 3s --faults faults.json"
CONFLICT = r"log-agreement broken.*: index (\d+) has two commands: `.+?` on (n\d), then `.+?` on (n\d)"

needs_go = pytest.mark.skipif(not shutil.which("go"), reason="needs Go")


def write(project: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)


def build(project: Path, edits: dict[str, str], root: str = "src") -> None:
    source = SOURCE
    for old, text in edits.items():
        assert old in source
        source = source.replace(old, text)
    write(project, {f"{root}/paxos/paxos.go": source, "faults.json": json.dumps([PARTITION])})
    assert new.callback(project, "unixrpc") == 0
    subprocess.run(detect(project).commands[0], shell=True, cwd=project, check=True)


def splitbrain(project: Path, arguments: str, exit_code: int) -> str:
    command = [sys.executable, "-m", "splitbrain", *arguments.split()]
    done = subprocess.run(command, cwd=project, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == exit_code, done.stdout
    return done.stdout


def test_a_skeleton_of_the_service_is_left_out(tmp_path: Path) -> None:
    write(tmp_path, {"src/paxos/paxos.go": SOURCE, "src/kvpaxos/server.go": SKELETON})
    installation = detect(tmp_path)
    assert installation.commands[1:] == ["splitbrain run splitbrain_paxos_library.py --until-failure"]
    assert installation.notes == ["splitbrain_paxos.py: the RPC handlers in src/kvpaxos are still empty"]


def test_a_skeleton_of_the_library_is_refused(tmp_path: Path) -> None:
    write(tmp_path, {"src/paxos/paxos.go": SOURCE.replace("go px.propose(instance, value)", "")})
    with pytest.raises(UsageError, match="Start in src/paxos is not written yet"):
        detect(tmp_path)


@needs_go
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("root", "files"),
    [
        (".", {}),
        (".", {"go.mod": "module example.com/lab\ngo 1.15\n"}),
        ("src", {"go.mod": "module lab\ngo 1.15\n", "src/kvpaxos/server.go": SKELETON}),
    ],
    ids=["no module", "module", "outer module"],
)
def test_each_layout_compiles(tmp_path: Path, root: str, files: dict[str, str]) -> None:
    write(tmp_path, files)
    build(tmp_path, {}, root)
    assert (tmp_path / "splitbrain_paxos_library.bin").exists()


@needs_go
@needs_tracer
@pytest.mark.slow
class TestRuns:
    @pytest.mark.long_except("fate")
    @pytest.mark.sample
    @pytest.mark.parametrize("edits", [{}, STATUS_RETURNS_BOOL], ids=["fate", "bool"])
    def test_correct_library_passes(self, tmp_path: Path, edits: dict[str, str]) -> None:
        build(tmp_path, edits)
        assert re.search(r"\d\d of \d+ log entries compared", splitbrain(tmp_path, WITH_PARTITION, 0))

    @pytest.mark.long
    def test_a_conflict_is_shrunk_explained_and_replayed(self, tmp_path: Path) -> None:
        build(tmp_path, HARMLESS_DISAGREEMENT)
        assert re.search(CONFLICT, splitbrain(tmp_path, f"{WITH_PARTITION} --shrink", 1))
        assert "has two commands" in (tmp_path / "runs/latest/report.html").read_text()
        explanation = splitbrain(tmp_path, "explain", 1)
        index, *servers = re.search(CONFLICT, explanation).groups()
        for server in servers:
            assert re.search(rf"{server} +event:\s+committed index {index}:", explanation)
            assert re.search(rf"n\d → {server} +Paxos.Receive", explanation)
        assert re.search(CONFLICT, splitbrain(tmp_path, "replay runs/latest/smallest", 1))

    @pytest.mark.long
    def test_a_conflict_that_no_client_sees_ends_the_faults_unless_it_is_ignored(self, tmp_path: Path) -> None:
        build(tmp_path, HARMLESS_DISAGREEMENT)
        run = f"{WITH_PARTITION} --no-shrink --heal-on-violation"
        history = tmp_path / "runs/latest/history.jsonl"
        assert "ignored: invariant log-agreement" in splitbrain(tmp_path, f"{run} --fail-on linearizable", 0)
        assert "(rejecting)" in history.read_text()
        assert re.search(CONFLICT, splitbrain(tmp_path, run, 1))
        assert "(rejecting)" not in history.read_text()

    @pytest.mark.long
    def test_a_campaign_groups_conflicts(self, tmp_path: Path) -> None:
        build(tmp_path, HARMLESS_DISAGREEMENT)
        campaign = "campaign splitbrain_paxos_library.py --seeds 3 -j 1 --faults none --time 1s --json"
        (group,) = json.loads(splitbrain(tmp_path, campaign, 1).splitlines()[-1])["causes"]
        assert (group["name"], group["count"]) == ("log-agreement", 3)
        assert len({example["reason"] for example in group["examples"]}) > 1

    @pytest.mark.long
    def test_a_value_from_another_instance_fails(self, tmp_path: Path) -> None:
        build(tmp_path, {"Load(instance)": "Load(instance / 2)"})
        assert "no peer proposed for instance 1" in splitbrain(tmp_path, f"{RUN} --faults none --no-shrink", 1)

    @pytest.mark.long
    @pytest.mark.parametrize("bug", ["breaks promises", "ignores accepted values"])
    def test_search_finds_a_planted_bug(self, tmp_path: Path, bug: str) -> None:
        build(tmp_path, {'Bug = ""': f'Bug = "{bug}"'})
        assert re.search(CONFLICT, splitbrain(tmp_path, f"{RUN} --seeds 20 --until-failure --no-shrink", 1))

    @pytest.mark.long
    def test_sequential_calls_keep_walks(self, tmp_path: Path) -> None:
        build(tmp_path, {})
        output = splitbrain(tmp_path, f"{RUN} --seeds 3 --until-failure", 0)
        assert "3 passed" in output
