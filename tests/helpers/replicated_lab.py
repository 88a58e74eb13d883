"""Builds the Go stand-in that replicates with Raft, optionally with one textbook mistake."""

import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

from splitbrain.bench.kits import labrpc

STAND_INS = Path(__file__).parents[1] / "bench" / "kits" / "stand_ins" / "go"


class Mistake(NamedTuple):
    file: str
    correct: str
    wrong: str


MISTAKES = {
    "unsaved-vote": Mistake(
        "raft/election.go", "rf.votedFor = args.Candidate\n\t\trf.persist()", "rf.votedFor = args.Candidate"
    ),
    "old-term-commit": Mistake("raft/replication.go", " && rf.entry(index).Term == rf.term", ""),
    "truncation-without-conflict": Mistake("raft/replication.go", "rf.merge(", "rf.replaceFrom("),
    "snapshot-without-duplicate-table": Mistake("kvraft/server.go", ", &kv.lastSequence}", "}"),
    "reused-index": Mistake("kvraft/server.go", "OK: applied.op == op", "OK: true"),
    "local-read": Mistake(
        "kvraft/server.go",
        "*reply = kv.submit(*get)",
        "kv.mu.Lock()\n\tdefer kv.mu.Unlock()\n\t_, reply.OK = kv.rf.GetState()\n\treply.Value = kv.values[get.Key]",
    ),
}


def build(project: Path, lab: str, mistake: Mistake | str | None = None) -> Path:
    """Copy the stand-in to `project`, install the kit, and compile a lab. Return the lab's declaration."""
    source = project / "src"
    shutil.copytree(STAND_INS / "replicated", source)
    shutil.copytree(STAND_INS / "common" / "labrpc", source / "labrpc")
    (source / "go.mod").write_text("module course\n\ngo 1.15\n")
    if mistake:
        _plant(MISTAKES[mistake] if isinstance(mistake, str) else mistake, source)
    installation = labrpc.detect(project)
    for path, text in installation.files.items():
        (project / path).parent.mkdir(parents=True, exist_ok=True)
        (project / path).write_text(text)
    command = ["go", "build", "-o", f"../splitbrain_{lab}.bin", f"./splitbrain/{lab}"]
    subprocess.run(command, cwd=source, check=True)
    return project / f"splitbrain_{lab}.py"


def _plant(mistake: Mistake, source: Path) -> None:
    file = source / mistake.file
    before, after = file.read_text().split(mistake.correct)
    file.write_text(before + mistake.wrong + after)
