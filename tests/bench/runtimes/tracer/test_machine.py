"""What traced servers can do to the real machine, and the habits of runtimes that the tracer has to serve."""

import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, closing
from pathlib import Path

import pytest
from traced import Host, needs_tracer

from splitbrain.bench.diagnosis.divergence import UNSEEDED, RunObservation, divergence
from splitbrain.bench.runtimes.arch.host import AARCH64, X86_64, host_architecture
from splitbrain.bench.runtimes.arch.syscalls import syscall_names
from splitbrain.bench.runtimes.permission_hints import remedy
from splitbrain.bench.runtimes.processes.clients import openssl
from splitbrain.bench.runtimes.tracer import call_log, simulation
from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.disk import TracedDisk
from splitbrain.bench.runtimes.tracer.isolation import has_random_addresses
from splitbrain.bench.runtimes.tracer.simulation import require_tracer, with_subjects
from splitbrain.errors import BenchError, UsageError
from splitbrain.support.units import SECOND

pytestmark = needs_tracer

PYTHON = (sys.executable, "-IS", "-u", "-c")


class Server(Host):
    """Its disk has the folder `a`."""

    def __init__(self, folder: Path) -> None:
        (folder / "a").mkdir(parents=True)
        super().__init__(folder)
        self.disk = TracedDisk(self.simulation, self.machine.number, "a", SyncScope.JOURNAL)
        self.disk.mount()


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    (tmp_path / "home").mkdir()
    (tmp_path / "home" / "settings").write_text("old\n")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    for name, megabytes in {"LOG": "1", "FILES": "2", "MEMORY": "40"}.items():
        monkeypatch.setenv(f"SPLITBRAIN_MAX_{name}", megabytes)
    with closing(Server(tmp_path / "run")) as made:
        yield made


@pytest.mark.parametrize(
    ("accident", "sentence"),
    [
        ("print('x' * 3_000_000)", "a has printed more than 1 MB to its log"),
        ("for n in range(3): open(f'a/{n}', 'w').write('x' * 10**6)", "a has written more than 2 MB of files"),
        ("held = b'x' * 50_000_000", "a has used more than 40 MB of memory"),
        ("for n in range(50): open(f'/run/{n}', 'w').write('x' * 10**6)", "40 MB of memory and temporary files"),
    ],
)
def test_exceeding_a_quota_ends_the_run(accident: str, sentence: str, server: Server, tmp_path: Path) -> None:
    """The program keeps computing. The simulator would skip an idle loop, and finish before the next quota check."""
    with pytest.raises(BenchError, match=sentence):
        server.run(*PYTHON, f"{accident}\nn = 0\nwhile True: n += 1")
    assert (tmp_path / "run" / "log").stat().st_size <= 10**6


@pytest.mark.slow
def test_memory_that_processes_share_counts_once(server: Server) -> None:
    program = (
        "import os, time; held = b'x' * 15_000_000; os.fork(); os.fork(); sum(range(10**6)); time.sleep(1); print()"
    )
    assert server.run(*PYTHON, program) == "\n" * 4


def test_a_bad_limit_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPLITBRAIN_MAX_LOG", "1GB")
    with pytest.raises(UsageError, match=r"^SPLITBRAIN_MAX_LOG is '1GB': set it to a number of megabytes"):
        require_tracer()


def test_a_server_may_neither_set_the_kernel_nor_the_real_clock(server: Server) -> None:
    """Neither call changes anything if it is allowed: `settimeofday` without a time only checks the permission."""
    settimeofday = {X86_64: 164, AARCH64: 170}[host_architecture()]
    program = f"""
import ctypes, os
print(os.access("/proc/sys/vm/swappiness", os.W_OK), ctypes.CDLL(None).syscall({settimeofday}, None, None))"""
    assert server.run(*PYTHON, program) == "False -1\n"


def test_changes_of_the_home_are_the_server_s_own(server: Server, tmp_path: Path) -> None:
    assert server.run("sh", "-c", "cd; echo new >> settings; mkdir .cache; cat settings") == "old\nnew\n"
    assert [path.read_text() for path in (tmp_path / "home").iterdir()] == ["old\n"]
    assert server.simulation.remarks == []


@pytest.mark.parametrize(
    ("deed", "remark"),
    [
        ("open('new', 'w')", "changed {}/new"),
        ("open('settings', 'a').write('x')", "changed {}/settings"),
        ("os.unlink('settings')", "changed {}/settings"),
        ("socket.socket(socket.AF_UNIX).connect('admin')", "used the socket {}/admin"),
        ("open('settings').read(); [open(it, 'w').write('x') for it in ('/run/x', '/dev/null', '/dev/stderr')]", ""),
    ],
)
def test_a_real_path_that_a_server_uses_is_named(deed: str, remark: str, server: Server, tmp_path: Path) -> None:
    folder = tmp_path.resolve() / "home"
    with chdir(folder), socket.create_server("admin", family=socket.AF_UNIX):
        server.run(*PYTHON, f"import os, socket; os.chdir('{folder}'); {deed}")
    assert server.machine.exit_code == 0
    named = [f"a {remark.format(folder)}, which is outside the run"] * bool(remark)
    assert [each.partition(":")[0] for each in server.simulation.remarks] == named
    server.simulation.close()
    seen = RunObservation((), server.simulation.call_log())
    unnamed = "addresses are random" if has_random_addresses() else "rdrand"
    assert (named or [unnamed])[0] in "\n".join(divergence(seen, seen))
    after_change = "\n".join(divergence(seen, seen, ["kvd has changed"]))
    assert "kvd has changed" in after_change
    assert "Not deterministic" not in after_change
    assert all(cause in after_change for cause in named)


@pytest.mark.parametrize("is_trapped", [True, False])
def test_a_divergence_names_an_untrapped_cycle_counter_only_as_a_possibility(
    is_trapped: bool, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("splitbrain.bench.diagnosis.divergence.can_trap_cycle_counter", lambda: is_trapped)
    monkeypatch.setattr(simulation, "has_random_addresses", lambda: False)
    server.run("true")
    server.simulation.close()
    seen = RunObservation((), server.simulation.call_log())
    message = "\n".join(divergence(seen, seen))
    assert UNSEEDED in message
    assert "Not deterministic" not in message
    assert ("may also have read the real cycle counter" in message) != is_trapped


@pytest.mark.parametrize(("seconds", "is_lost"), [(20, True), (100, False)])
@pytest.mark.parametrize("write", ["os.write(f, b'new')", "m = mmap.mmap(f, 3); m[:] = b'new'"])
def test_an_old_write_is_on_the_disk(write: str, seconds: int, is_lost: bool, server: Server) -> None:
    (server.disk.directory / "f").write_text("old")
    program = f"import mmap, os, time; f = os.open('a/f', os.O_RDWR); {write}; time.sleep(40); time.sleep(999)"
    server.run(*PYTHON, program, seconds=seconds)
    server.machine.kill()
    ages = [round(loss.age / SECOND) for loss in server.disk.lose_unsynced("power")]
    assert (ages, (server.disk.directory / "f").read_text()) == (([20], "old") if is_lost else ([], "new"))


@pytest.mark.parametrize(("target", "ext4_keeps"), [("old", True), ("other", False)])
def test_a_loss_says_whether_ext4_prevents_it(target: str, ext4_keeps: bool, server: Server) -> None:
    (server.disk.directory / "old").write_text("old")
    server.run("sh", "-c", f"cd a; echo new > new; mv new {target}", seconds=1)
    server.machine.kill()
    server.simulation.lose_all("a")
    assert [(loss.path, loss.ext4_keeps) for loss in server.disk.lose_unsynced("power")] == [(target, ext4_keeps)]


SEMAPHORES = """
import ctypes, os, signal, struct, threading, time
libc = ctypes.CDLL(None, use_errno=True)
one = libc.semget(0, 1, 0o600)
def add(amount, flags=0, timeout=None):
    return libc.semtimedop(one, struct.pack("Hhh", 0, amount, flags), 1, timeout) and ctypes.get_errno()
print(add(1), add(-1), add(-1, 0o4000), add(-1, 0, struct.pack("qq", 0, 10**7)))
threading.Timer(0.01, add, [1]).start(); print(add(-1))
signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(0, 0.02, 0.02); print(add(-1)); signal.setitimer(0, 0)
add(1)
if not os.fork(): add(-1, 0x1000); time.sleep(0.02); os._exit(0)  # SEM_UNDO
time.sleep(0.01); print(add(-1)); add(1); os.wait(); libc.semctl(one, 0, 0); print(add(1))
"""
CALIBRATION = """
import time
for power in range(22):
    began = time.perf_counter_ns(); sum(range(2**power))
    if time.perf_counter_ns() - began > 1000: print("measured"); break
"""
LIMITED = "import resource; resource.setrlimit(resource.RLIMIT_AS, (400 << 20,) * 2); print(len(bytes(1 << 20)))"
PROFILING = "import signal; signal.setitimer(signal.ITIMER_PROF, 30); print(round(signal.setitimer(2, 0)[0]))"


@pytest.mark.parametrize(
    "program", [SEMAPHORES, CALIBRATION, f"print(){CALIBRATION}", PROFILING, LIMITED], ids=range(5)
)
def test_common_program_behavior_matches_linux(program: str, server: Server) -> None:
    assert server.run(*PYTHON, program) == subprocess.check_output([*PYTHON, program], text=True)
    assert server.simulation.remarks == []


def test_a_semaphore_outlasts_a_kill_and_no_power_failure(server: Server) -> None:
    program = "import ctypes; print(int(ctypes.CDLL(None).semget(7, 1, 0o3600) >= 0), end='')"  # IPC_EXCL
    for _ in range(2):
        server.run(*PYTHON, program)
        server.machine.kill()
    server.relay.cut_power("a")
    assert server.run(*PYTHON, program) == "101"


def test_each_call_in_the_log_has_a_name() -> None:
    table = Path(call_log.__file__).with_name("_native").joinpath("calls", "table.hpp").read_text()
    rows = re.findall(r"^    \{\{(SYS_.*?)\},(.*)", table, re.MULTILINE)
    timed = {name for names, rest in rows if rest and ", 0" not in rest for name in re.findall(r"SYS_(\w+)", names)}
    assert "set_tid_address" in timed <= {*syscall_names(X86_64).values()}  # Only x86-64 has them all.


def test_a_remark_names_all_its_servers() -> None:
    assert with_subjects({"slept": {"n3", "n1", "n2"}, "spun": ["n2"]}) == ["n1, n2 and n3 each slept", "n2 spun"]


@pytest.mark.parametrize(
    ("forbidden", "file", "text", "advice"),
    [
        ("mounts in a namespace", "proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1", "^run .*userns=0`$"),
        ("user namespaces", "proc/sys/user/max_user_namespaces", "0", "^run .*max_user_namespaces=15000`$"),
        ("ptrace", "proc/sys/kernel/yama/ptrace_scope", "2", "^run .*ptrace_scope=1`$"),
        ("user namespaces", ".dockerenv", "", "^start the container .*apparmor=unconfined"),
        ("user namespaces", "other", "", "^on Ubuntu, .*; in Docker, "),
    ],
)
def test_the_remedy_fits_the_machine(forbidden: str, file: str, text: str, advice: str, tmp_path: Path) -> None:
    os.makedirs((tmp_path / file).parent, exist_ok=True)
    (tmp_path / file).write_text(text)
    assert re.search(advice, remedy(f"this machine or container forbids {forbidden}", tmp_path))


def test_a_worker_s_openssl_takes_its_numbers_from_the_kernel() -> None:
    program = f"""
import os, runpy, ssl
module = runpy.run_path({openssl.__file__!r}); module["draw_from_kernel"]()
os.urandom = bytes; print(ssl.RAND_bytes(2).hex())"""
    assert subprocess.check_output([*PYTHON, program], text=True) == "0000\n"
