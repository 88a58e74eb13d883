"""The labrpc and unixrpc kits, on stand-ins for each layout."""

import json
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import UsageError
from splitbrain.bench.cli.new import command as new
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.kits import labrpc, unixrpc
from splitbrain.bench.kits.catalogue import KITS

STAND_INS = Path(__file__).with_name("stand_ins") / "go"
KINDS = {"classic": "labrpc", "versioned": "labrpc", "unixrpc": "unixrpc"}
LABS = [
    ("classic", "raft"),
    ("classic", "sharded"),
    ("versioned", "raft"),
    ("versioned", "sharded"),
    ("unixrpc", "primary_backup"),
    ("unixrpc", "paxos"),
    ("unixrpc", "sharded"),
]
RESETS = {"family": "packets.reset", "on": "all", "at": 0, "lasts": "2s", "rate": 0.15}
POWER_FAILURE = {"family": "power", "on": "all", "at": "2s", "lasts": "200ms", "delay": "50ms"}

needs_go = pytest.mark.skipif(not shutil.which("go"), reason="needs Go")


@dataclass
class Solution:
    """A copy of a stand-in, whose imports start with `prefix`."""

    project: Path
    layout: str
    prefix: str = "course/"

    def __post_init__(self) -> None:
        for part in ("common", self.layout):
            shutil.copytree(STAND_INS / part, self.project / "src", dirs_exist_ok=True)
        self.replace('"course/', f'"{self.prefix}')
        if self.prefix not in ("", "../"):
            version = "1.19" if self.layout == "versioned" else "1.15"
            (self.project / "src/go.mod").write_text(f"module {self.prefix[:-1]}\n\ngo {version}\n")

    def replace(self, old: str, text: str) -> None:
        for file in self.project.rglob("*.go"):
            file.write_text(file.read_text().replace(old, text))

    def install(self) -> None:
        assert new.callback(self.project, KINDS[self.layout]) == 0

    def build(self, lab: str, bug: str = "") -> None:
        self.replace('Bug = ""', f'Bug = "{bug}"')
        self.install()
        commands = KITS[KINDS[self.layout]].detect(self.project).commands
        (command,) = (each for each in commands if f"{lab}.bin" in each)
        subprocess.run(command, shell=True, cwd=self.project, check=True)

    def run(self, lab: str, faults: list[dict], options: str = "") -> subprocess.CompletedProcess[str]:
        (self.project / "faults.json").write_text(json.dumps(faults))
        schedule = "faults.json" if faults else "none"
        return self.splitbrain(f"run splitbrain_{lab}.py --seed 1 --time 3s --no-shrink --faults {schedule} {options}")

    def splitbrain(self, arguments: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "splitbrain", *arguments.split()]
        return subprocess.run(command, cwd=self.project, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


@pytest.mark.parametrize("layout", KINDS)
def test_installation_only_adds_files_and_can_be_repeated(tmp_path: Path, layout: str) -> None:
    solution = Solution(tmp_path, layout)
    before = {file: file.read_bytes() for file in tmp_path.rglob("*.go")}
    solution.install()
    solution.install()
    assert before == {file: file.read_bytes() for file in before}
    expected = {f"splitbrain_{lab}" for each, lab in LABS if each == layout}
    assert {file.stem for file in tmp_path.glob("*.py")} == {"splitbrain_go", *expected}


@pytest.mark.parametrize("layout", KINDS)
def test_only_one_kit_recognizes_a_layout(tmp_path: Path, layout: str) -> None:
    Solution(tmp_path, layout)
    assert [name for name, kit in KITS.items() if kit.detect(tmp_path)] == [KINDS[layout]]


def test_the_most_complete_of_several_copies_is_chosen(tmp_path: Path) -> None:
    Solution(tmp_path / "lab3", "unixrpc")
    Solution(tmp_path / "lab4", "unixrpc")
    with pytest.raises(UsageError, match="several solutions"):
        unixrpc.detect(tmp_path)
    shutil.rmtree(tmp_path / "lab3/src/shardkv")
    assert Path("lab4/src/splitbrain/paxos/main.go") in unixrpc.detect(tmp_path).files


def test_a_clerk_without_append_gets_no_appends(tmp_path: Path) -> None:
    Solution(tmp_path, "unixrpc").replace("Append(", "PutHash(")
    assert "has_append=False" in unixrpc.detect(tmp_path).files[Path("splitbrain_paxos.py")]


def test_snapshots_are_off_if_the_course_omits_them(tmp_path: Path) -> None:
    Solution(tmp_path, "classic")
    (tmp_path / "src/kvraft/test_test.go").write_text("func TestPersist() {}")
    assert "maxraftstate=-1" in labrpc.detect(tmp_path).files[Path("splitbrain_raft.py")]


@needs_go
@needs_tracer
@pytest.mark.slow
class TestRuns:
    @pytest.mark.long
    def test_uncompiled_host_gets_one_line(self, tmp_path: Path) -> None:
        solution = Solution(tmp_path, "classic")
        solution.install()
        done = solution.run("raft", [], "-q")
        assert done.returncode == BAD_INPUT
        (line,) = done.stdout.splitlines()
        assert line.startswith("splitbrain: the host is not compiled")
        assert "go build -o ../splitbrain_raft.bin" in line

    @pytest.mark.parametrize("prefix", ["", "../"])
    def test_build_without_a_module(self, tmp_path: Path, prefix: str) -> None:
        Solution(tmp_path / "my labs", "classic", prefix).build("raft")
        assert (tmp_path / "my labs/splitbrain_raft.bin").exists()

    @pytest.mark.long_except("classic-raft", "versioned-sharded", "unixrpc-primary_backup")
    @pytest.mark.sample
    @pytest.mark.parametrize(("layout", "lab"), LABS)
    def test_correct_store_passes(self, tmp_path: Path, layout: str, lab: str) -> None:
        solution = Solution(tmp_path / "my labs", layout)
        solution.build(lab)
        done = solution.run(lab, [RESETS, POWER_FAILURE] if lab == "raft" else [RESETS])
        assert done.returncode == 0, done.stdout

    @pytest.mark.long
    def test_the_view_server_reports_the_primary(self, tmp_path: Path) -> None:
        solution = Solution(tmp_path, "unixrpc")
        solution.build("primary_backup")
        assert solution.run("primary_backup", []).returncode == 0
        roles = json.loads((tmp_path / "runs/latest/servers.json").read_text())["roles"]
        assert sorted(span["role"] for span in roles) == ["follower", "follower", "leader"]

    @pytest.mark.long_except("unixrpc-primary_backup-forgets attempts-faults2")
    @pytest.mark.sample
    @pytest.mark.parametrize(
        ("layout", "lab", "bug", "faults"),
        [
            ("classic", "raft", "saves nothing", [POWER_FAILURE]),
            ("versioned", "raft", "forgets attempts", [RESETS]),
            ("unixrpc", "primary_backup", "forgets attempts", [RESETS]),
            *((layout, "sharded", "moves no data", []) for layout in KINDS),
        ],
    )
    @pytest.mark.usefixtures("verbose")
    def test_planted_bug_is_found(self, tmp_path: Path, layout: str, lab: str, bug: str, faults: list[dict]) -> None:
        solution = Solution(tmp_path, layout)
        solution.build(lab, bug)
        done = solution.run(lab, faults, "--seeds 10 --until-failure -j 1")
        assert done.returncode == 1, done.stdout
        assert "not linearizable" in done.stdout

    @pytest.mark.long
    @pytest.mark.parametrize(
        ("omitted", "error"),
        [("c.Shards[shard] = gid", "assigns it no shard"), ("c.Move(gid-1, 3-gid)", "moved no shard")],
        ids=["join", "leave"],
    )
    def test_a_controller_that_moves_nothing_does_not_pass(self, tmp_path: Path, omitted: str, error: str) -> None:
        solution = Solution(tmp_path, "classic")
        solution.replace(omitted, "")
        solution.build("sharded")
        done = solution.run("sharded", [])
        assert done.returncode == BAD_INPUT
        assert error in done.stdout

    @pytest.mark.long
    @pytest.mark.parametrize(("layout", "lab"), [("classic", "raft"), ("unixrpc", "paxos")])
    def test_retries_without_a_pause_are_slowed_down(self, tmp_path: Path, layout: str, lab: str) -> None:
        """The server rejects 200 attempts, and logs how much simulated time they took."""
        solution = Solution(tmp_path, layout)
        solution.build(lab, "starts slowly")
        done = solution.run(lab, [], "--servers 1 --clients 1")
        assert done.returncode == 0, done.stdout
        seconds = (tmp_path / "runs/latest/nodes/n1.log").read_text().split()[-1]
        assert float(seconds) > 1

    @pytest.mark.long
    @pytest.mark.parametrize(("layout", "lab"), LABS)
    def test_search_raises_no_false_alarm(self, tmp_path: Path, layout: str, lab: str) -> None:
        solution = Solution(tmp_path, layout)
        solution.build(lab)
        done = solution.splitbrain(f"run splitbrain_{lab}.py --seed 1 --seeds 3 --until-failure -j 1")
        # The stand-in has no failover, so a run that isolates its first server can be inconclusive.
        assert done.returncode in (0, 2), done.stdout
        assert re.search(r"(?m)^[1-3] passed", done.stdout), done.stdout
