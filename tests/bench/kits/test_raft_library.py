"""The lab `raft_library`, and the labrpc host's own checks, on edited copies of the replicating stand-in."""

import json
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest
from replicated_lab import STAND_INS
from traced import needs_tracer

from splitbrain import SECOND, UsageError, load
from splitbrain.bench.cli.new import command as new
from splitbrain.bench.kits import labrpc
from splitbrain.bench.kits.go_source import methods_in
from splitbrain.bench.storage.run_directory import read_record

Edits = dict[str, str]

SEND = "applyCh <- message"
START_APPLIER = "go rf.applyAfter(rf.snapshotIndex, applyCh)"
LEAD = "go rf.sendHeartbeats(rf.term)"
NO_OP = {LEAD: f"rf.log = append(rf.log, Entry{{Term: rf.term}}); rf.persist(); {LEAD}"}
REPEAT = {SEND: f"{SEND}; {SEND}"}
WITHOUT_TIMEOUT = {"commitTimeout = 500 * time.Millisecond": "commitTimeout = time.Hour"}

ISOLATE_LEADER = {"family": "partition", "shape": "isolate", "on": "leader", "at": "300ms", "lasts": "2s"}
POWER_FAILURE = {"family": "power", "on": "all", "at": "3s", "lasts": "200ms", "delay": "50ms"}


def stub(receiver: str, name: str, rest: str) -> Edits:
    """Replace a method with a handout's stub. The old code stays as a function, which keeps the imports in use."""
    header = f"func ({receiver}) {name}("
    return {header: f"{header}{rest}\n\nfunc old{name}({receiver}, "}


NO_START = stub("rf *Raft", "Start", "command interface{}) (int, int, bool) {\n// command\nreturn -1, -1, true }")
NO_PERSIST = stub("rf *Raft", "persist", ") {\n// rf.persister.Save(state, nil)\n}")
NO_SNAPSHOT = stub("rf *Raft", "Snapshot", "index int, snapshot []byte) {}")
NO_GET = stub("kv *KVServer", "Get", "args *Op, reply *Reply) {}")
NO_SERVICE = NO_GET | stub("kv *KVServer", "PutAppend", "args *Op, reply *Reply) {}")

CORRECT_LIBRARIES = {
    "plain": {},
    "no-op": NO_OP,
    "invalid no-op": NO_OP | {"CommandValid: true": "CommandValid: rf.entry(applied).Command != nil"},
    "notification": {SEND: f"applyCh <- ApplyMsg{{CommandIndex: applied}}; {SEND}"},
    "snapshot after restart": {START_APPLIER: "go rf.applyAfter(0, applyCh)"},
    "index from the snapshot": {
        "&rf.snapshotIndex, ": "",
        "rf.persister.ReadSnapshot()": "rf.persister.ReadSnapshot(); Decode(rf.snapshot, []any{&rf.snapshotIndex})",
    },
    "stale snapshot": {
        SEND: f"""{SEND}
            if applied%7 == 0 && rf.snapshotIndex > 0 && rewound < applied {{ rewound, applied = applied, 0 }}""",
        "type Entry ": "var rewound int\ntype Entry ",
    },
    "conditional install": REPEAT
    | {
        "rf.compact(args.LastIndex, args.LastTerm, args.Data)\n\t\trf.commit(args.LastIndex)": """go func() {
            offers <- ApplyMsg{false, nil, 0, true, args.Data, args.LastTerm, args.LastIndex}
        }()""",
        START_APPLIER: f"offers = applyCh; {START_APPLIER}",
        "applied = rf.snapshotIndex": "applied = rf.snapshotIndex; rf.mu.Unlock(); continue",
        "type Entry ": """var offers chan ApplyMsg
        func (rf *Raft) CondInstallSnapshot(term, index int, data []byte) bool {
            rf.mu.Lock(); defer rf.mu.Unlock()
            if index <= rf.commitIndex { return false }
            rf.compact(index, term, data); rf.commit(index)
            return true
        }
        type Entry """,
    },
    "2016, sending under the lock and in Make": {
        "CommandValid": "unused",
        "CommandIndex": "Index",
        "SnapshotValid": "UseSnapshot",
        f"rf.mu.Unlock()\n\t\t{SEND}": f"{SEND}; {SEND}; rf.mu.Unlock()",
        START_APPLIER: f"applyCh <- ApplyMsg{{UseSnapshot: true}}; applyCh <- ApplyMsg{{}}; {START_APPLIER}",
    },
}
WRONG_LIBRARIES = {
    "gap": ({SEND: f"if applied != 5 {{ {SEND} }}"}, "applied index 6 after index 4"),
    "repeat": (REPEAT, "applied index 1 after index 1"),
    "early commit": (
        {"rf.persist()\n\t\trf.broadcast()": "rf.commit(rf.lastIndex()); rf.broadcast()"},
        "has two commands",
    ),
    "lost snapshot": ({"Snapshot: rf.snapshot,": ""}, "empty or damaged snapshot"),
    "never steps down": ({"term, nobody, false": "term, nobody, rf.isLeader"}, "has two leaders"),
}


def copy_stand_in(project: Path, edits: Edits) -> Path:
    source = project / "src"
    shutil.copytree(STAND_INS / "replicated", source)
    shutil.copytree(STAND_INS / "common/labrpc", source / "labrpc")
    (source / "go.mod").write_text("module course\n\ngo 1.19\n")
    for old, text in edits.items():
        files = [file for file in source.rglob("*.go") if old in file.read_text()]
        assert files, old
        for file in files:
            file.write_text(file.read_text().replace(old, text))
    return project


def run(project: Path, lab: str, faults: Sequence[dict], options: str = "--time 4s") -> tuple[int, str]:
    new.callback(project, "labrpc")
    (build,) = (each for each in labrpc.detect(project).commands if f"{lab}.bin" in each)
    subprocess.run(build, shell=True, cwd=project, check=True)
    (project / "faults.json").write_text(json.dumps(faults))
    arguments = f"run splitbrain_{lab}.py --seed 1 --no-shrink --faults {'faults.json' if faults else 'none'} {options}"
    command = [sys.executable, "-m", "splitbrain", *arguments.split()]
    done = subprocess.run(command, cwd=project, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


@pytest.mark.parametrize(
    ("body", "is_stub"),
    [
        ("\n\t// Your code here: set reply.\n\treturn nil\n", True),
        ('/* reply } */ panic("no reply yet")', True),
        ("log(\"}\", '}', `//`); if true { }; reply.OK = true", False),
        ("return s.handle(args)", False),
    ],
)
def test_stubs_are_recognized(body: str, is_stub: bool) -> None:
    (method,) = methods_in(f"func (s *Server) Get(args *Args,\n\treply *Reply) error {{{body}}}\nvar reply int")
    assert method.is_handler
    assert method.is_stub == is_stub


@pytest.mark.parametrize(
    ("edits", "left_out"),
    [
        ({}, []),
        (NO_GET, []),
        (NO_SERVICE, ["splitbrain_raft.py"]),
        (NO_SNAPSHOT, ["snapshots in raft_library"]),
        (NO_PERSIST | NO_SNAPSHOT, ["persistence in raft_library", "snapshots in raft_library"]),
        ({"rf.persist()": "rf.save()", ") persist() {": ") persist() {}\nfunc (rf *Raft) save() {"}, []),
    ],
)
def test_unwritten_parts_are_left_out(
    tmp_path: Path, edits: Edits, left_out: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    new.callback(copy_stand_in(tmp_path, edits), "labrpc")
    notes = capsys.readouterr().out.partition("Left out:\n")[2].partition("\n\n")[0]
    assert [note.strip().partition(":")[0] for note in notes.splitlines()] == left_out
    assert (tmp_path / "splitbrain_raft.py").exists() == ("splitbrain_raft.py" not in left_out)


def test_elections_alone_cannot_be_tested(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no lab to test yet: Start in src/raft is not written"):
        labrpc.detect(copy_stand_in(tmp_path, NO_START | NO_SERVICE))


def test_the_written_assignment_is_chosen(tmp_path: Path) -> None:
    copy_stand_in(tmp_path / "skeleton", NO_START | NO_SERVICE)
    shutil.rmtree(copy_stand_in(tmp_path / "written", {}) / "src/kvraft")
    assert Path("written/src/splitbrain/raft_library/main.go") in labrpc.detect(tmp_path).files


def test_a_further_lab_is_added_beside_an_edited_declaration(tmp_path: Path) -> None:
    new.callback(copy_stand_in(tmp_path, NO_SERVICE), "labrpc")
    (tmp_path / "splitbrain_raft_library.py").write_text("edited")
    shutil.copytree(STAND_INS / "replicated/kvraft", tmp_path / "src/kvraft", dirs_exist_ok=True)
    new.callback(tmp_path, "labrpc")
    assert (tmp_path / "splitbrain_raft_library.py").read_text() == "edited"
    assert (tmp_path / "splitbrain_raft.py").exists()


def test_one_command_removes_the_files_of_another_release(tmp_path: Path) -> None:
    project = copy_stand_in(tmp_path / "my labs", {})
    new.callback(project, "labrpc")
    for name in ("splitbrain_go.py", "splitbrain_raft.py", "src/splitbrain/host/server.go"):
        (project / name).write_text("old")
    with pytest.raises(UsageError, match="another release") as raised:
        new.callback(project, "labrpc")
    subprocess.run(str(raised.value).split("`")[1], shell=True, check=True)
    assert new.callback(project, "labrpc") == 0
    assert (project / "splitbrain_raft.py").read_text() != "old"


@pytest.mark.skipif(not shutil.which("go"), reason="needs Go")
@needs_tracer
@pytest.mark.slow
@pytest.mark.long
class TestRuns:
    @pytest.mark.parametrize("name", CORRECT_LIBRARIES)
    def test_correct_library_passes(self, tmp_path: Path, name: str) -> None:
        copy_stand_in(tmp_path, CORRECT_LIBRARIES[name])
        options = "--time 4s" if "2016" in name else "--time 4s -o maxraftstate=300"
        code, output = run(tmp_path, "raft_library", [ISOLATE_LEADER, POWER_FAILURE], options)
        assert code == 0, output
        assert "log entries compared" in output
        assert "failover" in output

    @pytest.mark.parametrize("name", WRONG_LIBRARIES)
    def test_wrong_library_fails(self, tmp_path: Path, name: str) -> None:
        edits, message = WRONG_LIBRARIES[name]
        options = f"--time 4s -v -o maxraftstate={1 if name == 'lost snapshot' else 1000}"
        code, output = run(copy_stand_in(tmp_path, edits), "raft_library", [ISOLATE_LEADER], options)
        assert code == 1, output
        assert message in output

    def test_unfinished_library_in_the_2025_layout(self, tmp_path: Path) -> None:
        edits = {
            "persister *Persister": "persister *tester.Persister",
            '"course/labrpc"': '"course/labrpc"\n"course/tester1"',
        }
        source = copy_stand_in(tmp_path, NO_PERSIST | NO_SNAPSHOT | edits) / "src"
        shutil.rmtree(source / "kvraft")
        (source / "raft").rename(source / "raft1")
        shutil.copytree(STAND_INS / "versioned/tester1", source / "tester1")
        shutil.copytree(STAND_INS / "common/store", source / "store")
        code, output = run(tmp_path, "raft_library", [ISOLATE_LEADER])
        assert code == 0, output
        assert "not tested: persistence and snapshots" in output

    def test_missed_wake_up_fails_with_its_stack(self, tmp_path: Path) -> None:
        copy_stand_in(tmp_path, WITHOUT_TIMEOUT | {"; isAwaited {": "; isAwaited && index != 20 {"})
        code, output = run(tmp_path, "raft", [])
        assert code == 1, output
        assert "handlers-return" in output
        assert "in kvraft.(*KVServer).submit [select]" in output

    def test_deadlock_of_one_server_fails_with_the_lock_holder(self, tmp_path: Path) -> None:
        copy_stand_in(tmp_path, {"applied++": "applied++; if applied == 10 && rf.isLeader { select {} }"})
        code, output = run(tmp_path, "raft_library", [], "--time 8s --rate 5")
        assert code == 1, output
        assert "in raft.(*Raft).applyAfter [select (no cases)]" in output

    @pytest.mark.parametrize(
        ("edits", "fault"),
        [
            ({}, ISOLATE_LEADER | {"lasts": "7s"}),
            ({}, {"family": "pause", "on": "leader", "at": "300ms", "lasts": "7s"}),
            ({SEND: f"if applied == 10 {{ time.Sleep(8 * time.Second) }}; {SEND}"}, None),
        ],
        ids=["deposed leader", "pause", "slow applier"],
    )
    def test_handlers_may_block_for_a_reason(self, tmp_path: Path, edits: Edits, fault: dict | None) -> None:
        """A snapshot skips the indexes that a deposed leader's handlers wait for, so these really never return."""
        copy_stand_in(tmp_path, WITHOUT_TIMEOUT | edits)
        code, output = run(tmp_path, "raft", [fault] if fault else [], "--time 14s --rate 8 -o maxraftstate=1")
        assert code == 0, output

    def test_skipped_time_does_not_block_a_handler(self, tmp_path: Path) -> None:
        """The applier is slow, so handlers are open during the skips."""
        copy_stand_in(tmp_path, WITHOUT_TIMEOUT | {SEND: f"time.Sleep(50 * time.Millisecond); {SEND}"})
        skips = [
            {"family": "idle", "on": "all", "at": f"{at}ms", "lasts": "1ms", "delay": "1m"}
            for at in range(500, 3000, 400)
        ]
        code, output = run(tmp_path, "raft", skips, "--time 3s --rate 100")
        assert code == 0, output
        assert read_record(tmp_path / "runs/latest").faults_begun == len(skips)

    def test_a_suspended_thread_does_not_block_a_handler(self, tmp_path: Path) -> None:
        copy_stand_in(tmp_path, WITHOUT_TIMEOUT)
        site = "stall: in course/raft.(*Raft).applyAfter, before runtime.chansend1"
        point = {"moment": "point", "type": site, "node": "primaries"}
        stall = {"family": "stall", "on": "trigger", "at": point, "lasts": "8s"}
        code, output = run(tmp_path, "raft", [stall], "--time 12s --rate 5")
        assert code == 0, output
        operations = load(tmp_path / "runs/latest").operations
        assert any(op.completed - op.invoked > 7 * SECOND for op in operations if op.outcome == "ok")

    def test_a_retry_storm_is_throttled_but_other_calls_are_not(self, tmp_path: Path) -> None:
        """Each heartbeat starts an endless loop. Without taking turns, they would make over 10,000 calls."""
        loop = """go func() {
            for {
                rf.peers[(rf.me+1)%3].Call("Raft.AppendEntries", &AppendEntriesArgs{}, &AppendReply{})
                println("retry")
            }
        }()"""
        pause = "time.Sleep(heartbeatInterval)"
        code, output = run(copy_stand_in(tmp_path, {pause: f"{loop}; {pause}"}), "raft", [], "--servers 3 --time 4s")
        assert code == 0, output
        assert "leaders checked in 1 term" in output
        retries = sum(log.read_text().count("retry") for log in tmp_path.glob("runs/latest/nodes/*.log"))
        assert 50 < retries < 1000
