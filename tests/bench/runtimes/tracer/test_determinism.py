"""A traced run depends neither on the real machine nor on its caller, and a replay that differs says where."""

import json
import os
import re
import resource
import shlex
import shutil
import subprocess
import sys
import venv
from contextlib import closing
from pathlib import Path

import pytest
from traced import PROGRAMS, needs_fixed_addresses, needs_namespaces, needs_tracer

from splitbrain.bench.runtimes.provenance import Provenance, host_changes
from splitbrain.bench.runtimes.tracer.environment import program_environment
from splitbrain.bench.runtimes.tracer.self_test import best_isolation
from splitbrain.bench.runtimes.tracer.tracer import Tracer

pytestmark = needs_tracer

DICE = """
#include <sys/syscall.h>
#include <unistd.h>
#include <cstdio>
#include <random>
int main(int count, char**) {
#ifdef SYS_arch_prctl
    if (count > 1) syscall(SYS_arch_prctl, 0x1012, 1);  // as on a processor that cannot trap cpuid
#endif
    std::random_device device;
    std::printf("%u %u", device(), device());
}
"""
ECHO = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "echo": open(%r).read()}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"""


def output(folder: Path, *command: str, seed: int = 1) -> str:
    """What a traced program prints."""
    with closing(Tracer(folder, best_isolation())) as tracer:
        tracer.start(0, command, ".", folder / "log", seed)
        slices = [tracer.advance(0, 0, 0)]
        while (time := slices[-1].next) is not None:
            slices.append(tracer.advance(0, time, 0))
    assert slices[-1].code == 0, (folder / "log").read_text()
    return b"".join(each.output for each in slices).decode(errors="replace")


def script(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


@pytest.mark.slow
@needs_fixed_addresses
def test_the_files_of_proc_are_equal_in_each_run(tmp_path: Path) -> None:
    of_process = "stat statm status io sched schedstat smaps smaps_rollup limits oom_score numa_maps mountinfo"
    files = (
        "$(find . -maxdepth 1 -type f ! -name 'kpage*' ! -name kmsg) pressure/* sys/fs/*-nr sys/fs/*-state net/sockstat"
    )
    files += "".join(f" self/{name} $$/task/$$/{name}" for name in of_process.split())
    first, second = (output(tmp_path, "sh", "-c", f"cd /proc; grep -sa '' {files}; true") for _ in range(2))
    assert first == second
    assert "./vmstat:pgfault 0\n" in first
    assert "diskstats" not in first


@pytest.mark.slow
@pytest.mark.parametrize(("flags", "arguments"), [((), ()), ((), ("untrapped",)), (("-static-libstdc++",), ())])
def test_the_seed_decides_the_random_device_of_cpp(tmp_path: Path, flags: tuple[str], arguments: tuple[str]) -> None:
    if shutil.which("c++") is None or (flags and "cpuid_fault" not in Path("/proc/cpuinfo").read_text()):
        pytest.skip("this takes a C++ compiler, and for a static library a processor that traps cpuid")
    subprocess.run(["c++", *flags, "-xc++", "-o", tmp_path / "dice", "-"], input=DICE, text=True, check=True)
    first, again, other = (output(tmp_path, "./dice", *arguments, seed=seed) for seed in (1, 1, 2))
    assert first == again != other
    assert len(set(first.split())) == 2


@pytest.mark.slow
def test_a_directory_is_listed_in_one_order_also_while_it_is_emptied(tmp_path: Path) -> None:
    """Linux lists a tmpfs in the order in which files were made. 1,500 names take two calls."""
    program = """
import os, sys, tempfile
os.chdir(tempfile.mkdtemp(dir=sys.argv[1]))
for number in range(1500)[::int(sys.argv[2])]: os.mknod(f"file-{number}")
for entry in os.scandir(): print(entry.name); os.unlink(entry)
os.rmdir(os.getcwd())
"""
    places = (("/dev/shm", "1"), ("/dev/shm", "-1"), (".", "1"))
    first, *others = (output(tmp_path, sys.executable, "-Sc", program, *each) for each in places)
    assert others == [first, first]
    assert sorted(first.split()) == sorted(f"file-{number}" for number in range(1500))


def test_programs_in_the_callers_path_are_found_and_know_their_place(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tool = script(tmp_path / "early/tool", '#!/bin/sh\necho "$0 $1"')
    script(tmp_path / "late/cat", "#!/bin/sh\necho shadowed")
    script(tmp_path / "home/note", "at home\n")
    venv.create(tmp_path / "venv", symlinks=True)
    monkeypatch.setenv("PATH", f"{tool.parent}:{tmp_path}/venv/bin:/usr/bin:/bin:{tmp_path}/late")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    said = output(tmp_path, "sh", "-c", "tool a; cat ~/note; env python3 -c 'import sys; print(sys.prefix)'")
    assert said.splitlines() == [f"{tool} a", "at home", f"{tmp_path}/venv"]
    assert output(tmp_path, "tool", "b") == f"{tool} b\n"


def test_a_program_gets_only_the_search_paths_that_it_may_need(tmp_path: Path) -> None:
    caller = {"PATH": "/venv/bin:/usr/bin:/bin", "HOME": "/home/a", "VIRTUAL_ENV": "/venv", "PYTHONPATH": "/code"}
    in_go = str(script(tmp_path / "node", "\x7fELF \4\0\0\0Go\0\0" + " " * 9000 + "python"))
    for command in (["cat", "file"], [in_go]):
        assert program_environment(caller, command) == program_environment({}, command)
    start = str(script(tmp_path / "start", "#!/bin/sh"))
    for command in ([sys.executable], ["env", sys.executable], ["sh", "-c", "serve"], [start]):
        assert program_environment(caller, command) == program_environment({}, command) | {"PYTHONPATH": "/code"}


def test_the_limit_of_open_files_holds_and_is_inherited(tmp_path: Path) -> None:
    said = output(
        tmp_path, "sh", "-c", "ulimit -n; ulimit -n 8; sh -c 'ulimit -n; ulimit -n 9 || exec 9<&0' || echo no"
    )
    assert said.split() == ["16384", "8", "no"]


@pytest.mark.parametrize("call", ["chown('.', 54321, -1)", "setuid(54321)", "setgid(54321)"])
@needs_namespaces
def test_an_ordinary_user_is_not_permitted_to_take_another_id(tmp_path: Path, call: str) -> None:
    program = f"import os\ntry: os.{call}\nexcept OSError as error: print(error.strerror)"
    as_user = ("unshare", "--map-user=1", "--map-group=1") if os.geteuid() == 0 else ()
    assert output(tmp_path, *as_user, sys.executable, "-Sc", program) == "Operation not permitted\n"


def splitbrain(*words: str, **how: object) -> str:
    done = subprocess.run([sys.executable, "-m", "splitbrain", *words], capture_output=True, text=True, **how)
    return done.stdout + done.stderr


def run_node(command: str, **how: object) -> str:
    options = "--workload echo --mode simulated --servers 1 --faults none --time 200ms --seed 1 --no-shrink"
    return splitbrain("run", "maelstrom", "--bin", command, *options.split(), **how)


@pytest.mark.slow
@pytest.mark.long
def test_a_run_is_equal_for_another_caller(tmp_path: Path) -> None:
    def confine() -> None:
        os.sched_setaffinity(0, [max(os.sched_getaffinity(0))])
        os.umask(0o077)
        resource.setrlimit(resource.RLIMIT_NOFILE, (512, 512))

    hashes = []
    for folder, is_other in ((tmp_path / "a", False), (tmp_path / "a-much-longer/path/to/a/project", True)):
        venv.create(folder / "venv", symlinks=True)
        helper = script(folder / "lib/helper.py", "FILES = ['/proc/vmstat', '/proc/self/io', '/proc/stat']")
        shutil.copy(PROGRAMS / "curious.py", folder)
        variables = {**os.environ, "PYTHONPATH": str(helper.parent), "PATH": f"{folder}/venv/bin:/usr/bin:/bin"}
        if is_other:
            subprocess.run([sys.executable, "-m", "py_compile", helper], check=True)
            script(next(folder.glob("venv/lib/*/site-packages")) / "editable.pth", "import csv")
            variables |= {"HOME": str(folder), "LC_ALL": "C", "VIRTUAL_ENV": str(folder / "venv")}
        said = run_node("python3 curious.py", cwd=folder, env=variables, preexec_fn=confine if is_other else None)
        assert "VALID" in said.split(), said
        hashes.append(json.loads((folder / "runs/latest/results.json").read_text())["record"]["event_log"])
    assert hashes[0] == hashes[1]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("verbose")
def test_a_replay_that_differs_says_where_and_why_and_promises_nothing(tmp_path: Path) -> None:
    outside = script(tmp_path / "outside", "before")
    script(tmp_path / "node.py", ECHO % str(outside))
    assert "\nReproduce:" in run_node(f"{shlex.quote(sys.executable)} node.py", cwd=tmp_path)
    recorded = str((tmp_path / "runs/latest").resolve())
    outside.write_text("after!")
    replayed = splitbrain("replay", recorded, cwd=tmp_path)
    assert "NOT the same as recorded" in replayed
    assert "Reproduce:" not in replayed
    assert re.search(r'First differing operation: number 0. Recorded: .*"before".* Now: .*"after!"', replayed)
    assert re.search(r"First differing system call: write of n0 .* at [\d.]+ s", replayed)
    assert f"the contents of {outside}" in replayed


def test_the_changes_of_the_machine_are_named() -> None:
    def on(host: dict[str, str]) -> Provenance:
        return Provenance(splitbrain="1", python="3", commits={}, dependencies={}, host=host)

    old = on({"processor features": "avx avx512f", "Linux": "6.1", "user": "root"})
    new = on({"processor features": "avx sha", "Linux": "6.8", "user": "root", "PYTHONPATH": "/code"})
    assert host_changes(old, new) == [
        "processor features with avx512f, now with sha",
        "Linux 6.1, now 6.8",
        "PYTHONPATH none, now /code",
    ]
    assert host_changes(on({}), new) == []
