"""The disk of traced programs. Linux is the judge: the same random program runs on real files without the tracer."""

import os
import runpy
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import chdir, closing
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest
from traced import PROGRAMS, SYSCALLS, needs_tracer

from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.disk import REMOVED_FOLDER
from splitbrain.bench.runtimes.tracer.power_cut import cut_power
from splitbrain.bench.runtimes.tracer.self_test import best_isolation
from splitbrain.bench.runtimes.tracer.surviving_writes import Survivors, Unsynced
from splitbrain.bench.runtimes.tracer.tracer import Slice, Tracer
from splitbrain.nemesis.family import Family
from splitbrain.support.units import MILLISECOND

pytestmark = needs_tracer

STEPS = 150
PYTHON = (sys.executable, "-I", "-S")
Program = runpy.run_path(str(PROGRAMS / "random_files.py"))["Program"]
Files = dict[str, bytes | str | None]
"""By their paths: the content of files, the targets of symbolic links, and None for directories."""


def nothing_kept(*_: int) -> float:
    return 0.9


def share_kept(share: float) -> Callable[..., float]:
    """The draws with which `after_kill` keeps this share of the unsynced changes, and at least one."""
    return lambda number: share * number


ALL_KEPT = share_kept(0.999999)
FAILING = {"fail syncs": (1, 0), "be full": (0, 1), "work": (0, 0)}
"""The lines with which a program sets the shares of syncs and writes that fail."""


def files_in(folder: Path) -> Files:
    paths = (Path(above, name) for above, folders, files in os.walk(folder) for name in (*folders, *files))
    return {str(path.relative_to(folder)): content_of(path) for path in paths}


def content_of(path: Path) -> bytes | str | None:
    return os.readlink(path) if path.is_symlink() else None if path.is_dir() else path.read_bytes()


def populate(folder: Path) -> Path:
    (folder / "d" / "e").mkdir(parents=True)
    (folder / "a").write_bytes(b"old" * 2000)
    (folder / "d" / "b").write_bytes(b"older")
    return folder


class Machine:
    """A program on a disk that has the files of `populate`."""

    def __init__(self, tracer: Tracer, folder: Path, command: Sequence[str], *, has_journal: bool = False) -> None:
        self.tracer, self.folder = tracer, populate(folder)
        self.slices: list[Slice] = []
        self.naming = SyncScope.JOURNAL if has_journal else SyncScope.DIRECTORY
        tracer.mount(0, folder.name, 1, self.naming)
        tracer.start(0, command, folder.name, folder.with_suffix(".log"), 1)

    def run(self, until: Callable[[Slice], bool] = lambda _: False) -> str:
        """Returns all output so far. The program must not fail."""
        time = self.slices[-1].next if self.slices else 0
        while time is not None:
            self.slices.append(done := self.tracer.advance(0, time, 0))
            assert not done.code, self.folder.with_suffix(".log").read_text()
            if (asked := done.output.decode().strip()) in FAILING:
                self.tracer.set_failure_rates(0, *FAILING[asked])
            time = None if until(done) else done.next
        return b"".join(each.output for each in self.slices).decode()

    def cut(self, draw: Callable[..., float] = nothing_kept, family: Family = "kill", turn: int = 2) -> Files:
        def choose(unsynced: Unsynced) -> Survivors:
            if family == "power":
                return unsynced.after_power_failure(Random(draw()), turn)
            return unsynced.after_kill(family, draw)

        self.tracer.kill(0)
        losses = cut_power(
            self.folder, self.folder.parent / REMOVED_FOLDER, self.tracer.unsynced(0), self.naming, choose
        )
        self.losses = losses
        self.lost = {loss.path: loss.what for loss in losses}
        return files_in(self.folder)


Start = Callable[..., Machine]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts Python with these arguments, each time in a new folder."""
    folders = (tmp_path / f"n{number}" for number in range(10**6))
    with closing(Tracer(tmp_path, best_isolation())) as tracer:
        yield lambda *words, **options: Machine(tracer, next(folders), (*PYTHON, *map(str, words)), **options)


class OnLinux(NamedTuple):
    output: str
    states: list[Files]
    """Before the first call, and after each."""
    synced: Files
    """The names at the last sync, and each file's content at its own last sync."""


def on_linux(folder: Path, seed: int, *, syncs: bool = False) -> OnLinux:
    def inodes() -> dict[str, int]:
        found = {path: os.lstat(path).st_ino for path, content in states[-1].items() if isinstance(content, bytes)}
        for path, inode in found.items():
            if inode not in held:
                held[inode] = os.open(path, os.O_RDONLY)
        return found

    held: dict[int, int] = {}  # an open file keeps its inode from being used again
    with chdir(populate(folder)), closing(Program(seed, syncs=syncs)) as program:
        output, states = "", [files_in(folder)]
        names, files = states[0], inodes()
        contents = {inode: states[0][path] for path, inode in files.items()}
        for line in program.steps(STEPS):
            output += f"{line}\n"
            states.append(files_in(folder))
            inodes()
            if program.synced is not None:
                names, files = states[-1], inodes()
                inode = os.fstat(program.synced).st_ino
                contents[inode] = os.pread(held[inode], 1 << 20, 0)
    for file in held.values():
        os.close(file)
    return OnLinux(output, states, names | {path: contents.get(inode, b"") for path, inode in files.items()})


def random_program(start: Start, seed: int, *words: str, has_journal: bool = False) -> Machine:
    return start(PROGRAMS / "random_files.py", seed, STEPS, *words, has_journal=has_journal)


@pytest.mark.slow
def test_files_match_linux_if_nothing_is_lost(start: Start, tmp_path: Path, share: float) -> None:
    for seed in range(int(30 * share)):
        linux = on_linux(tmp_path / f"linux{seed}", seed, syncs=seed % 2 == 1)
        machine = random_program(start, seed, *["syncs"] * (seed % 2))
        assert machine.run() == linux.output, seed
        assert machine.cut(ALL_KEPT) == linux.states[-1], seed
        assert machine.lost == {}


@pytest.mark.slow
def test_without_syncs_the_files_are_as_linux_had_them_after_some_call(
    start: Start, tmp_path: Path, share: float
) -> None:
    for seed in range(100, 100 + int(20 * share)):
        states, places = on_linux(tmp_path / f"linux{seed}", seed).states, []
        for draw in (nothing_kept, share_kept(0.3), share_kept(0.7)):
            machine = random_program(start, seed)
            machine.run()
            places.append(states.index(machine.cut(draw)))
        assert 0 == places[0] < places[1] < places[2], seed


@pytest.mark.slow
def test_with_a_journal_the_synced_content_and_the_names_before_the_last_sync_stay(
    start: Start, tmp_path: Path, share: float
) -> None:
    for seed in range(200, 200 + int(30 * share)):
        machine = random_program(start, seed, "syncs", has_journal=True)
        machine.run()
        assert machine.cut() == on_linux(tmp_path / f"linux{seed}", seed, syncs=True).synced, seed


@pytest.mark.slow
@pytest.mark.parametrize("family", ["disk.reorder", "disk.torn", "power"])
def test_any_part_of_the_changes_can_be_lost(family: Family, start: Start, share: float) -> None:
    for seed in range(300, 300 + int(10 * share)):
        machine = random_program(start, seed)
        machine.run()
        before = files_in(machine.folder)
        after = machine.cut(lambda *numbers, seed=seed: hash((seed, *numbers)) % 1000 / 1000, family)
        changed = {path for path in before | after if before.get(path, 0) != after.get(path, 0)}
        assert changed
        assert changed <= {*machine.lost}, seed


PRELUDE = f"""
import ctypes, fcntl, mmap, os, struct, threading, time
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
def opened(flags=0, path="d/b"): return os.open(path, os.O_RDWR | flags)
def sync_folder(path): os.fsync(os.open(path, os.O_RDONLY))
def ask(words): print(words, flush=True); time.sleep(1)
def fails(call, *arguments):
    try: call(*arguments)
    except OSError as error: return error.errno
def fail_sync(f, sync=os.fsync): ask("fail syncs"); assert fails(sync, f) == 5; ask("work")
# Pythons that were built for an old C library, such as conda's, lack these two calls.
RWF_DSYNC, RWF_SYNC = 2, 4
def pwritev2(f, data, flags):
    vector = struct.pack("PN", ctypes.cast(data, ctypes.c_void_p).value, len(data))
    assert libc.pwritev2(f, vector, 1, ctypes.c_long(0), flags) == len(data)
def copy_file_range(source, target, count, source_offset, target_offset=None):
    def pointer(offset): return None if offset is None else ctypes.byref(ctypes.c_long(offset))
    size = ctypes.c_size_t(count)
    assert libc.copy_file_range(source, pointer(source_offset), target, pointer(target_offset), size, 0) == count
def aio(f, data=None, waits=True):  # writes the data, or else syncs
    libc.syscall({SYSCALLS.get("io_setup")}, 1, ctypes.byref(context := ctypes.c_long()))
    buffer = ctypes.cast(data, ctypes.c_void_p).value or 0
    request = struct.pack("16xH2xIQQ24x", 1 if data else 2, f, buffer, len(data or b""))
    assert libc.syscall({SYSCALLS.get("io_submit")}, context, 1, ctypes.byref(ctypes.c_char_p(request))) == 1
    event = ctypes.create_string_buffer(32)
    assert not waits or libc.syscall({SYSCALLS.get("io_getevents")}, context, 1, 1, event, None) == 1
"""
COPIES = {
    "sendfile": "os.write(g := opened(path='a'), b'newer'); os.sendfile(opened(os.O_TRUNC), g, 0, 5)",
    "copy_file_range": "os.write(g := opened(path='a'), b'newer'); copy_file_range(g, opened(os.O_TRUNC), 5, 0)",
    "splice": "r, w = os.pipe(); os.write(w, b'newer'); os.splice(r, opened(os.O_TRUNC), 5)",
    "copy at offsets": "os.write(g := opened(path='a'), b'..new'); copy_file_range(g, opened(), 3, 2, 0)",
    "sendfile in parts": """
os.write(g := opened(os.O_TRUNC, 'a'), b'newer'); os.sendfile(f := opened(), g, 0, 2); os.sendfile(f, g, 2, 1 << 30)""",
}
KEPT = {
    "fsync": "os.write(opened(), b'newer'); os.fsync(opened())",
    "fsync in a child": "os.write(opened(), b'newer'); os.wait() if os.fork() else os.fsync(opened())",
    "sync": "os.write(opened(), b'newer'); os.sync()",
    "syncfs": "os.write(f := opened(), b'newer'); libc.syncfs(f)",
    "O_DSYNC": "os.write(opened(os.O_DSYNC), b'newer')",
    "O_SYNC after a plain write": "os.write(opened(), b'wrong'); os.write(opened(os.O_SYNC), b'newer')",
    "RWF_DSYNC": "pwritev2(opened(), b'newer', RWF_DSYNC)",
    "AIO with O_DSYNC": "aio(opened(os.O_DSYNC), b'newer')",
    "AIO with its fsync": "aio(opened(), b'newer'); aio(opened())",
    "msync": "m = mmap.mmap(opened(), 5); m[:] = b'newer'; m.flush()",
    "fsync of a mapped file": "m = mmap.mmap(f := opened(), 5); m[:] = b'newer'; m.close(); os.fsync(f)",
    "sync of a mapped file": "mmap.mmap(opened(), 5)[:] = b'newer'; os.sync()",
    "msync of a write": "m = mmap.mmap(f := opened(), 5); os.write(f, b'newer'); m.flush()",
    "O_DSYNC to a mapped file": "m = mmap.mmap(f := opened(os.O_DSYNC), 5); os.write(f, b'newer')",
    "sync after a failed sync and a new write": """
os.write(f := opened(), b'newe'); fail_sync(f); os.write(f, b'r'); os.fsync(f)""",
    "msync after mprotect": """
p = ctypes.c_void_p(libc.mmap(None, 5, mmap.PROT_READ, mmap.MAP_SHARED, f := opened(), 0))
os.write(f, b'wrong'); libc.mprotect(p, 5, 3); libc.memcpy(p, b'newer', 5); assert libc.msync(p, 5, 4) == 0""",
    **{f"{call} and fsync": f"{copy}; os.fsync(opened())" for call, copy in COPIES.items()},
    "moved in from outside": "os.write(opened(os.O_CREAT, '../x'), b'newer'); os.rename('../x', 'd/b')",
    "made by mknod": "os.unlink('d/b'); os.mknod('d/b'); os.write(f := opened(), b'newer'); os.fsync(f)",
    "written before it had a name": """
os.write(f := opened(os.O_TMPFILE, '.'), b'newer'); os.link(f'/proc/self/fd/{f}', 'x', src_dir_fd=f)
os.rename('x', 'd/b'); sync_folder('d')""",
    "replaced with care": """
os.write(f := opened(os.O_CREAT, 'x'), b'newer'); os.fsync(f); os.rename('x', 'd/b'); sync_folder('d')""",
    "older than many changes": """
os.write(opened(), b'newer'); f = opened(path='a'); [os.write(f, b'x') for _ in range(5000)]""",
}
LOST = {
    **COPIES,
    "no sync": "os.write(opened(), b'newer')",
    "sync_file_range": "os.write(f := opened(), b'newer'); libc.sync_file_range(f, 0, 0, 7)",
    "mapping": "mmap.mmap(opened(), 5)[:] = b'newer'",
    "mapping after a truncation": "os.ftruncate(f := opened(os.O_TRUNC), 5); mmap.mmap(f, 5)[:] = b'newer'",
    "mapping, a write and a truncation": """
m = mmap.mmap(f := opened(), 5); m[:3] = b'new'; os.pwrite(f, b'est', 3); m[4] = 0; os.ftruncate(f, 2)""",
    "MS_ASYNC": """
p = ctypes.c_void_p(libc.mmap(None, 5, 3, mmap.MAP_SHARED, opened(), 0))
libc.memcpy(p, b'newer', 5); assert libc.msync(p, 5, 1) == 0""",
    "msync of another file": "mmap.mmap(opened(), 5)[:] = b'newer'; mmap.mmap(opened(path='a'), 5).flush()",
    "sync after a failed sync": "os.write(f := opened(), b'newer'); fail_sync(f); os.fsync(f); os.sync()",
    "write after a failed sync": "os.write(f := opened(), b'new'); fail_sync(f); os.write(f, b'ly')",
    "msync after a failed one": """
m = mmap.mmap(opened(), 5); m[:] = b'newer'; fail_sync(None, lambda _: m.flush()); m.flush()""",
    "sync of another file": "os.write(opened(), b'newer'); os.fsync(opened(path='a'))",
    "sync of its directory": "os.write(opened(), b'newer'); sync_folder('d')",
    "sync before": "os.fsync(f := opened()); os.write(f, b'newer')",
    "write during the sync": """
os.write(f := opened(), b'older'); threading.Thread(target=os.fsync, args=[f]).start()
time.sleep(0.00001); os.pwrite(f, b'newer', 0)""",
    "AIO without a sync": "aio(opened(), b'newer')",
    "AIO that is not complete": "aio(opened(os.O_DSYNC), b'newer', waits=False); os._exit(0)",
    "mapped for reading": "m = mmap.mmap(f := opened(), 5, prot=mmap.PROT_READ); os.write(f, b'newer')",
    "rename": "os.write(f := opened(os.O_CREAT, 'x'), b'newer'); os.fsync(f); os.rename('x', 'd/b')",
    "removed tree": "os.unlink('d/b'); os.rmdir('d/e'); os.rmdir('d'); os.mkdir('d'); sync_folder('d')",
    "replaced by a pipe": "os.unlink('d/b'); os.mkfifo('d/b')",
    "creat": "os.write(libc.creat(b'd/b', 0o644), b'newer')",
}


@pytest.mark.slow_except("fsync")
@pytest.mark.parametrize("case", KEPT | LOST)
def test_a_change_is_lost_only_if_it_cannot_be_durable(case: str, start: Start) -> None:
    machine = start("-c", PRELUDE + (KEPT | LOST)[case])
    machine.run()
    assert machine.cut()["d/b"] == (b"newer" if case in KEPT else b"older")
    assert ("d/b" in machine.lost) == (case in LOST)


@pytest.mark.parametrize(
    ("write", "left"),
    [
        ("os.write(opened(os.O_SYNC), b'newer')", b"newer"),
        ("pwritev2(f, b'newer', RWF_SYNC)", b"newer"),
        ("aio(opened(os.O_SYNC), b'newer')", b"newer"),
        ("pwritev2(f, b'newer', RWF_DSYNC)", b"older"),
    ],
)
def test_an_overwrite_that_syncs_all_metadata_keeps_the_rename_of_its_file(write, left, start):
    rename = "os.write(f := opened(os.O_CREAT, 'x'), b'wrong'); os.fsync(f); os.rename('x', 'd/b'); "
    machine = start("-c", PRELUDE + rename + write, has_journal=True)
    machine.run()
    assert machine.cut()["d/b"] == left


@pytest.mark.parametrize(
    ("moment", "written", "durable"),
    [
        (("writes", "after_send"), b"older", b"older"),
        (("sync_start", ""), b"newer", b"older"),
        (("sync_done", ""), b"newer", b"newer"),
    ],
)
def test_execution_can_stop_at_each_disk_event(moment: object, written: bytes, durable: bytes, start: Start) -> None:
    program = "os.write(1, b'early'); os.write(f := opened(), b'newer'); os.fsync(f); os.write(1, b' late')"
    machine = start("-c", PRELUDE + program)
    assert machine.run(until=lambda done: done.disk_event == moment) == "early"
    assert files_in(machine.folder)["d/b"] == written
    assert machine.cut()["d/b"] == durable


@pytest.mark.slow
def test_a_few_power_failures_in_turn_keep_a_rename_without_its_data_and_lose_it(start: Start) -> None:
    found = set()
    for turn in range(3):
        machine = start("-c", PRELUDE + "os.write(opened(os.O_CREAT, 'x'), b'newer'); os.rename('x', 'd/b')")
        machine.run()
        found.add(machine.cut(family="power", turn=turn)["d/b"])
    assert found == {b"older", b""}


def test_the_loss_of_a_name_does_not_hide_the_loss_of_data(start: Start) -> None:
    machine = start("-c", PRELUDE + "os.write(opened(), b'newer'); os.rename('d/b', 'x')")
    machine.run()
    machine.cut(family="power", turn=0)
    assert machine.lost["d/b"].startswith("rename d/b → x; ")


@pytest.mark.parametrize(
    ("call", "undone"),
    [
        ("os.rename('a', 'd/b')", {"a": "rename a → d/b", "d/b": "rename a → d/b"}),
        ("os.remove('d/b')", {"d/b": "remove d/b"}),
        ("opened(os.O_CREAT, 'd/e/new')", {"d/e/new": "create d/e/new"}),
        ("os.rename('d/e', 'f')", {"d/e": "rename d/e → f", "f": "rename d/e → f"}),
        ("os.rename('d', 'f')", {"d": "rename d → f", "f": "rename d → f"}),  # Its files only move with it.
    ],
)
def test_a_loss_names_the_directory_change_that_was_undone(start: Start, call: str, undone: dict[str, str]) -> None:
    machine = start("-c", PRELUDE + call)
    machine.run()
    machine.cut(family="power", turn=0)
    assert {loss.path: str(loss.undone) for loss in machine.losses if loss.undone} == undone


def test_msync_covers_only_its_pages(start: Start) -> None:
    program = "m = mmap.mmap(opened(path='a'), 6000); m[:] = b'new' * 2000; m.flush(4096, 1)"
    machine = start("-c", PRELUDE + program)
    machine.run()
    assert machine.cut()["a"] == (b"old" * 2000)[:4096] + (b"new" * 2000)[4096:]


def test_a_failed_sync_leaves_zeros_in_place_of_appended_pages(start: Start) -> None:
    program = """
f = opened(os.O_TRUNC); os.write(f, b'a' * 5000); fail_sync(f)
assert os.pread(f, 9000, 0) == b'a' * 5000; os.write(f, b'b'); os.fsync(f)"""
    machine = start("-c", PRELUDE + program)
    machine.run()
    assert machine.cut()["d/b"] == bytes(4096) + b"a" * 904 + b"b"
    assert machine.lost == {"d/b": "a sync of it had failed"}


def test_a_write_with_o_direct_needs_a_sync(start: Start) -> None:
    program = "m = mmap.mmap(-1, 4096); m[0] = 1; fails(lambda: print(os.write(opened(os.O_DIRECT), m)))"
    machine = start("-c", PRELUDE + program)
    if not machine.run():
        pytest.skip("this file system has no O_DIRECT")
    assert machine.cut()["d/b"] == b"older"


def test_a_write_with_o_dsync_can_be_torn_until_it_returns(start: Start) -> None:
    machine = start("-c", PRELUDE + "os.write(opened(os.O_DSYNC, 'a'), b'new' * 2000); print('late')")
    machine.tracer.block_syncs(0)
    assert machine.run() == ""
    assert [(change.start, change.count) for change in machine.tracer.unsynced(0)] == [(0, 6000)]


@pytest.mark.slow
@pytest.mark.parametrize("place", [0, 1 << 20, (4 << 20) - 3])
def test_a_lost_truncation_brings_back_the_data_and_the_holes(place: int, start: Start) -> None:
    program = f"""
os.ftruncate(f := opened(), 4 << 20); os.pwrite(f, b'old', {place}); os.fsync(f)
os.ftruncate(f, 2); os.pwrite(f, b'new', 2 << 20)"""
    machine = start("-c", PRELUDE + program)
    machine.run()
    synced = bytearray(b"older".ljust(4 << 20, b"\0"))
    synced[place : place + 3] = b"old"
    assert machine.cut()["d/b"] == synced


def test_a_full_disk_refuses_only_the_calls_that_need_more_space(start: Start) -> None:
    program = """
f, sparse, kept = opened(), opened(os.O_CREAT, 'x'), opened(os.O_CREAT, 'y')
os.posix_fallocate(f, 0, 1 << 20); os.ftruncate(sparse, 1 << 20)
libc.fallocate(kept, 1, ctypes.c_long(0), ctypes.c_long(9000)); ask("be full")
for file, start in (f, 0), (f, 1 << 19), (opened(path='a'), 100), (kept, 0):
    assert os.pwrite(file, bytes(5000), start) == 5000
os.posix_fallocate(f, 0, 1 << 20); os.ftruncate(kept, 0)
for file, start in (f, (1 << 20) - 1), (opened(path='a'), 6000), (sparse, 1 << 19), (kept, 0):
    assert fails(os.pwrite, file, bytes(5000), start) == 28
assert fails(os.posix_fallocate, f, 0, 2 << 20) == 28; print('done')"""
    assert start("-c", PRELUDE + program).run().endswith("done\n")


def test_the_times_of_files_and_directories_change_as_on_linux(start: Start, tmp_path: Path) -> None:
    program = """
PATHS = '.', 'd', 'd/e', 'a'
for call in ("opened(os.O_CREAT, 'd/x')", "opened(os.O_CREAT)", "os.write(opened(), b'x')", "os.rename('d/x', 'd/e/x')",
             "os.unlink('d/e/x')", "os.mkdir('x')", "fails(os.mkdir, 'd/e')", "os.rmdir('x')", "os.link('a', 'd/x')"):
    for path in PATHS: os.utime(path, (10**7, 10**8))
    exec(call)
    print(call, [(os.stat(path).st_atime, abs(os.stat(path).st_mtime - time.time()) < 1e6) for path in PATHS])
os.mkdir('y'); os.symlink('y', 'z'); os.utime('z', (3, 4), follow_symlinks=False)
print(abs(os.stat('y').st_mtime - time.time()) < 1e6, os.lstat('z').st_mtime)"""
    program = PRELUDE + program
    linux = subprocess.run((*PYTHON, "-c", program), cwd=populate(tmp_path / "linux"), capture_output=True, check=True)
    assert start("-c", program).run() == linux.stdout.decode()


def test_syncs_take_different_times_unless_they_have_nothing_to_do(start: Start) -> None:
    program = """
f = opened()
for data in [b'x', b''] * 50:
    os.write(f, data); t = time.monotonic_ns(); os.fsync(f); print(time.monotonic_ns() - t)"""
    times = [int(line) / MILLISECOND for line in start("-c", PRELUDE + program).run().split()]
    assert 0.1 < min(times[::2]) < 0.3
    assert 2 < max(times[::2]) < 3.3
    assert max(times[1::2]) < 0.01


@pytest.mark.parametrize(
    "call",
    ["os.fsync(opened())", "os.write(opened(os.O_DSYNC), b'newer')", "os.sync()", "aio(opened(os.O_DSYNC), b'newer')"],
)
def test_no_sync_returns_on_a_disk_that_has_stopped(call: str, start: Start) -> None:
    machine = start("-c", f"{PRELUDE}os.write(opened(), b'wrong'); os.write(1, b'early'); {call}; print('late')")
    machine.tracer.block_syncs(0)
    assert machine.run() == "early"
    assert machine.cut()["d/b"] == b"older"


def test_a_large_file_costs_only_the_bytes_that_were_not_synced(start: Start) -> None:
    program = """
f = opened(); os.write(f, bytes(16 << 20)); os.posix_fallocate(f, 0, 64 << 20); os.fsync(f)
for page in range(100): os.pwrite(f, b'x' * 4096, page << 12); page < 98 and os.fdatasync(f)"""
    machine = start("-c", PRELUDE + program)
    machine.run()
    assert [len(change.replaced) for change in machine.tracer.unsynced(0)] == [4096, 4096]


@pytest.mark.slow
def test_the_flags_of_a_loss_match_its_description(start: Start) -> None:
    losses = []
    for turn in range(24):
        machine = start("-c", PRELUDE + "os.write(opened(os.O_APPEND), b'new' * 9000)")
        machine.run()
        machine.cut(Random(turn).random, "power", turn)
        losses += machine.losses
    assert {loss.is_torn for loss in losses} == {loss.has_zeros for loss in losses} == {False, True}
    for loss in losses:
        assert (loss.is_torn, loss.has_zeros) == (loss.what.startswith("torn"), "zero" in loss.what)
