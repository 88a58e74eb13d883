"""The simulator without namespaces. The oracle is the kernel: the same program with namespaces.

Servers only ever aim at listeners, processes and IPC objects that the test itself has created.
"""

import ctypes
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from traced import ADDRESS, Host, needs_namespaces, needs_tracer

from splitbrain.bench.runtimes.permission_hints import proxy_remedy
from splitbrain.bench.runtimes.tracer.isolation import (
    ISOLATION_VARIABLE,
    ISOLATIONS,
    allowed_isolations,
    recorded_isolation,
)
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.errors import BenchError, UsageError

pytestmark = needs_tracer

PYTHON = (sys.executable, "-IS", "-u", "-c")
PRELUDE = """
import ctypes, errno, fcntl, os, signal, socket, struct, sys, threading
libc = ctypes.CDLL(None)
def attempt(function, *arguments):
    try: print(function(*arguments))
    except OSError as error: print(errno.errorcode[error.errno])
"""

PROGRAMS = {
    "process ids": """
print(os.getpid(), os.getppid(), os.getsid(0), os.readlink("/proc/self"), os.readlink("/proc/thread-self"))
print(open("/proc/self/stat").read().split()[:6], open(f"/proc/{os.getpid()}/status").readlines()[1:4])
thread = threading.Thread(target=lambda: print(threading.get_native_id(), os.listdir("/proc/self/task")))
thread.start(); thread.join()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
child = os.fork() or signal.pause()
os.setpgid(child, child); print(child, os.getpgid(child)); os.killpg(child, signal.SIGKILL)
print(signal.sigwaitinfo([signal.SIGCHLD]).si_pid); attempt(os.kill, child, 0)
print(os.waitid(os.P_PID, child, os.WEXITED).si_pid); attempt(os.kill, child, 0); attempt(os.waitpid, child, 0)
end, _ = socket.socketpair(); fcntl.fcntl(end, fcntl.F_SETOWN, os.getpid())
print(fcntl.fcntl(end, fcntl.F_GETOWN), end.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)[:4])
""",
    "paths": """
os.makedirs("/tmp/own/deep"); os.symlink("/tmp/own/deep", "link"); print(os.readlink("link"), os.getcwd())
os.chdir("link"); open("../file", "w"); print(os.getcwd(), sorted(os.listdir("//tmp/./own/")))
print(open("../../../sys/devices/system/cpu/online").read(), os.path.realpath("/sys/nodes/link"))
root = os.open("/", os.O_RDONLY); os.mkdir("run/own", dir_fd=root); print(os.listdir("/var/run/own"))
print([bool(libc.getcwd(ctypes.create_string_buffer(size), size)) for size in (13, 14)])
attempt(os.stat, "/tmp/own/file/"); attempt(os.rmdir, "/tmp/own")
""",
    "home": """
os.chdir(os.environ["HOME"]); print([(each.name, each.is_dir(follow_symlinks=False)) for each in os.scandir()])
open("cache/large", "a").write("x"); print(os.path.getsize("cache/large"))
os.rename("cache/small", "moved"); print(os.listdir("cache"), open("moved").read(), os.getcwd())
""",
    "a folder link in the home": """
os.chdir(os.environ["HOME"]); open("folder-link/small", "w").write("new"); print(open("cache/small").read())
""",
    "a file link in the home": """
os.chdir(os.environ["HOME"]); open("file-link", "w").write("new"); print(open("file-link").read())
print(os.readlink("file-link")); os.unlink("file-link"); print(open("cache/large").read())
""",
    "new links": """
os.symlink(os.environ["HOME"], "/tmp/own"); open("/tmp/own/cache/small", "w").write("new")
print(open("/tmp/own/folder-link/../cache/small").read(), os.path.isdir("/tmp/../usr"))
os.symlink("own-loop", "/tmp/own-loop"); attempt(open, "/tmp/own-loop/x"); os.unlink("/tmp/own-loop")
attempt(os.stat, "/tmp/own/missing/../cache"); attempt(os.rmdir, "/tmp/own/folder-link/")
""",
    "unix addresses": """
for name in ("/tmp/own", "/tmp/" + "long" * 20, "/sys/nodes/own", "relative", "\\0own"):
    one, other = (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2))
    one.bind(name); other.bind(name + "2"); other.sendto(b"a", name); other.sendmsg([b"b"], [], 0, name)
    other.connect(name); print([one.getsockname(), other.getpeername()], one.recvfrom(1), one.recvmsg(1))
print(sorted(row.split()[-1] for row in open("/proc/net/unix")))
""",
    "interfaces": """
print([each for each in socket.if_nameindex() if each[1] in ("lo", "eth0")], socket.if_nametoindex("eth0"))
print(socket.getaddrinfo(None, 80, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE))
print(socket.getaddrinfo("localhost", 80, type=socket.SOCK_STREAM, flags=socket.AI_ADDRCONFIG))
for request in (0x8913, 0x8915, 0x891B, 0x8921, 0x8927):
    print(fcntl.ioctl(socket.socket(), request, b"eth0" + bytes(36)))
""",
    "ipc ids": """
print(libc.shmget(0, 10, 0o600), libc.semget(5, 1, 0o1600), libc.semget(6, 1, 0o1600), libc.semget(5, 1, 0))
print(libc.semctl(1, 0, 16, 7), libc.semctl(1, 0, 12), libc.msgget(9, 0))  # SETVAL, GETVAL
""",
}


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    monkeypatch.setenv(ISOLATION_VARIABLE, "translation")
    with closing(Host(tmp_path)) as made:
        yield made


@pytest.mark.slow
@needs_namespaces
@pytest.mark.parametrize("name", PROGRAMS)
def test_programs_see_the_same_machine(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cache, contents = tmp_path / "home" / "cache", {"small": "text", "large": "x" * 100_000}
    cache.mkdir(parents=True)
    for file, text in contents.items():
        (cache / file).write_text(text)
    (cache.parent / "folder-link").symlink_to("cache")
    (cache.parent / "file-link").symlink_to("cache/large")
    monkeypatch.setenv("HOME", str(cache.parent))
    outputs = {}
    for isolation in ISOLATIONS:
        monkeypatch.setenv(ISOLATION_VARIABLE, isolation)
        (tmp_path / isolation).mkdir()
        with closing(Host(tmp_path / isolation)) as host:
            outputs[isolation] = host.run(*PYTHON, PRELUDE + PROGRAMS[name])
            assert host.machine.exit_code == 0, outputs[isolation]
    assert outputs["translation"] == outputs["namespaces"]
    assert {path.name: path.read_text() for path in cache.iterdir()} == contents


def test_servers_do_not_share_their_home_or_temporary_folders(host: Host, tmp_path: Path) -> None:
    command = ("sh", "-c", "for each in ~ /tmp /var/tmp /run /dev/shm; do mkdir $each/own.lock && echo locked; done")
    other = Machine(host.simulation, "b", address="198.19.7.2")
    other.start([command], ".", tmp_path / "log")
    other.wake()
    assert host.run(*command) == "locked\n" * 10


@pytest.mark.slow
def test_a_server_cannot_reach_real_listeners(host: Host) -> None:
    abstract_name = f"\0splitbrain-test-{os.getpid()}"
    with (
        socket.create_server(("127.0.0.1", 0)) as tcp,
        socket.create_server(abstract_name, family=socket.AF_UNIX) as unix,
        socket.socket(type=socket.SOCK_DGRAM) as udp,
    ):
        udp.bind(("127.0.0.1", 0))
        connects = f"""
attempt(socket.socket().connect, {tcp.getsockname()})
attempt(socket.socket(socket.AF_UNIX).connect, {abstract_name!r})"""
        assert host.run(*PYTHON, PRELUDE + connects) == "ECONNREFUSED\n" * 2
        host.machine.kill()
        with pytest.raises(BenchError, match=f"^{ADDRESS} used UDP, .* namespaces: set {ISOLATION_VARIABLE}=auto$"):
            host.run(*PYTHON, PRELUDE + f"socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', {udp.getsockname()})")
        assert select.select([tcp, unix, udp], [], [], 0)[0] == []


def test_a_maelstrom_node_cannot_reach_a_real_listener(host: Host, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        node = Machine(host.simulation, "node")
        node.start([(*PYTHON, PRELUDE + f"socket.socket().connect({listener.getsockname()})")], ".", tmp_path / "log")
        node.wake()
        with pytest.raises(BenchError, match=r"^a Maelstrom node used TCP"):
            host.run()
        assert select.select([listener], [], [], 0)[0] == []


def test_a_server_cannot_signal_a_real_process(host: Host) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as outsider:
        program = f"""
if os.getpid() == {outsider.pid}:  # Virtual and real ids may coincide.
    if os.fork(): os._exit(0)
    os.setsid(); libc.sleep(1)
attempt(os.kill, {outsider.pid}, signal.SIGTERM)
attempt(os.killpg, {outsider.pid}, signal.SIGTERM)
attempt(fcntl.fcntl, 0, fcntl.F_SETOWN, {outsider.pid})
attempt(os.stat, "/proc/{outsider.pid}")"""
        assert host.run(*PYTHON, PRELUDE + program).split() == ["ESRCH", "ESRCH", "ESRCH", "ENOENT"]
    assert outsider.returncode == 0


@pytest.mark.slow
def test_a_program_may_close_all_descriptors(host: Host) -> None:
    """Without pidfd_getfd, the tracer depends on a hidden descriptor."""
    program = """
CLOSE_RANGE = 436  # In conda's Python, os.closerange would close each number in turn.
print(os.listdir("/proc/self/fd"))
if libc.syscall(CLOSE_RANGE, 3, 2**31 - 1, 0) != 0: os.closerange(3, 20000)  # Linux before 5.9
libc.close(16384)
for number in range(3, 20000): libc.fcntl(number, fcntl.F_SETFD, fcntl.FD_CLOEXEC)
os.execvp("sh", ["sh", "-c", "echo piped | cat"])"""
    assert host.run(*PYTHON, PRELUDE + program) == "['0', '1', '2', '3']\npiped\n"


def shared_memory_of(creator: int) -> list[int]:
    rows = map(str.split, Path("/proc/sysvipc/shm").read_text().splitlines()[1:])
    return [int(row[1]) for row in rows if int(row[4]) == creator]


@pytest.mark.slow
@pytest.mark.parametrize("is_tracer_killed", [False, True])
def test_no_process_or_ipc_object_outlives_the_run(is_tracer_killed: bool, host: Host) -> None:
    """A process that was released for a debugger is the hard case, because it is no longer traced."""
    host.run(*PYTHON, PRELUDE + "libc.shmget(0, 10, 0o600); libc.shmget(7, 10, 0o1600); signal.pause()")
    [process] = host.machine.release()
    assert len(shared_memory_of(process.pid)) == 2
    if is_tracer_killed:
        tracer = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[1]
        os.kill(int(tracer), signal.SIGKILL)
    host.simulation.close()
    assert not Path(f"/proc/{process.pid}").exists()
    assert shared_memory_of(process.pid) == []


def test_a_server_cannot_remove_a_real_ipc_object(host: Host) -> None:
    libc, remove = ctypes.CDLL(None), 0
    semaphore = libc.semget(0, 1, 0o600)
    try:
        assert host.run(*PYTHON, PRELUDE + f"print(libc.semctl({semaphore}, 0, {remove}))") == "-1\n"
    finally:
        assert libc.semctl(semaphore, 0, remove) == 0


def test_a_replay_uses_the_recorded_isolation_unless_one_is_chosen(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(ISOLATION_VARIABLE, raising=False)
    with recorded_isolation("translation"):
        assert allowed_isolations() == ("translation",)
    with recorded_isolation("namespaces"):
        assert allowed_isolations() == ISOLATIONS
    monkeypatch.setenv(ISOLATION_VARIABLE, "namespaces")
    with recorded_isolation("translation"):
        assert allowed_isolations() == ("namespaces",)


def test_an_unknown_isolation_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(ISOLATION_VARIABLE, "none")
    with pytest.raises(UsageError, match="set it to auto, namespaces or translation"):
        allowed_isolations()


@pytest.mark.parametrize(
    ("file", "advice"),
    [
        (".dockerenv", "start the container with `--cap-add SYS_PTRACE`"),
        ("run/secrets/kubernetes.io", "start the container with `securityContext"),
        ("proc/sys/kernel/yama/ptrace_scope", "run `sudo sysctl kernel.yama.ptrace_scope=1`"),
    ],
)
def test_the_advice_for_proxies_fits_the_machine(file: str, advice: str, tmp_path: Path) -> None:
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text("2")
    assert proxy_remedy(tmp_path).startswith(advice)
