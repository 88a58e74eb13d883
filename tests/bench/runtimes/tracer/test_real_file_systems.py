"""ext4, XFS and Btrfs judge the simulated disk: each state that they leave is one that the simulator can leave.

The same calls run on an image of the file system, and under the tracer. The real power failure is a copy of the image,
which lacks the page cache. It needs root, for the mounts: `bash .ci/long file_systems`.
"""

import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from itertools import groupby
from pathlib import Path
from random import Random

import pytest
from traced import needs_tracer, require

from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.disk import REMOVED_FOLDER, WRITE_BACK_NS
from splitbrain.bench.runtimes.tracer.losses import EXT4_COMMIT_NS
from splitbrain.bench.runtimes.tracer.power_cut import cut_power
from splitbrain.bench.runtimes.tracer.self_test import best_isolation
from splitbrain.bench.runtimes.tracer.surviving_writes import Survivors, Unsynced
from splitbrain.bench.runtimes.tracer.tracer import Tracer
from splitbrain.support.units import SECOND

pytestmark = needs_tracer

SEQUENCES = int(os.environ.get("SPLITBRAIN_TEST_SEQUENCES", "0"))
real = pytest.mark.skipif(not SEQUENCES, reason="mounts real file systems: bash .ci/long file_systems")

NAMINGS = {"ext4": SyncScope.JOURNAL, "xfs": SyncScope.JOURNAL, "btrfs": SyncScope.FILE}
"""Btrfs reorders changes of names, which the simulator does with `Tolerance(reorder=True)`."""
DRAWS = 20_000
FIRST = {"data": b"old", "wal": b"." * 8192, "d/log": b"-" * 4000}
PRELUDE = """
import ctypes, os, time
from os import O_DSYNC, O_TRUNC, fdatasync, fsync, rename, truncate, unlink
def put(path, data, start=None, flags=0):
    file = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
    os.pwrite(file, data, os.fstat(file).st_size if start is None else start); os.close(file)
def sync(path, call=fsync): call(os.open(path, os.O_RDONLY))
def allocate(path): os.posix_fallocate(os.open(path, os.O_WRONLY), 0, 12288)
def write_back(path, page):  # as the kernel may do at any time
    ctypes.CDLL(None).sync_file_range(os.open(path, os.O_RDONLY), ctypes.c_long(page << 12), ctypes.c_long(4096), 7)
"""
Files = dict[str, bytes]

REPLACE, COMMITS = "put('new', b'new'); sync('new'); rename('new', 'data')", "put('x', b'x'); sync('x')"
LOSSES = {
    "an unsynced write": ("ext4", "put('data', b'new', 0)", "data", b"old"),
    "a rename before a synced overwrite": (
        "ext4",
        f"{REPLACE}; put('wal', b'x', 0); sync('wal', fdatasync)",
        "data",
        b"old",
    ),
    "a rename before O_DSYNC": ("xfs", f"{REPLACE}; put('wal', b'x', 0, O_DSYNC)", "data", b"old"),
    "a rename before fdatasync of its file": ("ext4", f"{REPLACE}; sync('data', fdatasync)", "data", b"old"),
    "a rename before a needless sync": ("ext4", f"{REPLACE}; sync('wal')", "data", b"old"),
    "a rename before a sync of the wrong directory": ("xfs", f"{REPLACE}; sync('d')", "data", b"old"),
    "a name before a sync of a new file": ("btrfs", f"rename('d/log', 'd/new'); {COMMITS}", "d/new", None),
    "zeros after a short append": ("ext4", f"put('data', b'+more'); {COMMITS}", "data", b"old" + bytes(5)),
    "zeros after a kept part of the appended data": (
        "ext4",
        f"put('data', b'a' * 509); write_back('data', 0); put('data', b'+more'); {COMMITS}",
        "data",
        b"old" + b"a" * 509 + bytes(5),
    ),
    "a rename without its data": ("xfs", f"put('new', b'new'); rename('new', 'data'); {COMMITS}", "data", b""),
    "a truncation without the new data": (
        "ext4",
        f"truncate('data', 0); os.write(os.open('data', 1), b'new'); {COMMITS}",
        "data",
        b"",
    ),
    "a later write without an earlier one": (
        "ext4",
        "put('wal', b'.'); sync('wal'); put('wal', b'a', 0); put('wal', b'b', 8192); write_back('wal', 2)",
        "wal",
        b"." * 8192 + b"b",
    ),
    "a truncation's zeros without its size": ("xfs", "truncate('data', 1); write_back('data', 0)", "data", b"o\0\0"),
    "an overwrite before O_DSYNC in another page": (
        "ext4",
        "put('wal', b'.'); sync('wal'); put('wal', b'a', 8192); put('wal', b'b', 0, O_DSYNC)",
        "wal",
        b"b" + b"." * 8192,
    ),
    "the part of an append behind the page of O_DSYNC": (
        "xfs",
        "put('d/log', b'a' * 200); put('d/log', b'-', 0, O_DSYNC)",
        "d/log",
        b"-" * 4000 + b"a" * 96,
    ),
    "a name before a sync of an append that was written back": (
        "ext4",
        f"put('wal', b'a'); write_back('wal', 2); {COMMITS}; put('new', b'new'); sync('wal')",
        "new",
        None,
    ),
    "half a move": ("btrfs", "rename('data', 'd/new'); sync('d')", "data", b"old"),
    "half an append": (
        "xfs",
        f"put('d/log', b'a' * 200); write_back('d/log', 0); {COMMITS}",
        "d/log",
        b"-" * 4000 + b"a" * 96,
    ),
}
"""A real example of each rule that loses data: the file system, the calls, and a file with what is left of it."""


def random_calls(seed: int) -> str:
    random, paths, calls = Random(seed), sorted(FIRST), []
    for letter in "abcdefgh"[: random.randint(3, 8)]:
        path, other = random.choice(paths), random.choice(("data", "wal", "new", "d/log", "d/new"))
        data = f"b'{letter}' * {random.choice((5, 200, 600, 5000))}"
        kind, call = random.choice(
            (
                ("makes", f"put('{other}', {data})"),
                ("makes", f"put('{other}', {data}, 0, O_TRUNC)"),
                ("moves", f"rename('{path}', '{other}')"),
                ("moves", f"sync('{path}'); rename('{path}', '{other}')"),
                ("removes", f"unlink('{path}')"),
                ("", f"put('{path}', {data})"),
                ("", f"put('{path}', {data}, {random.choice((0, 4000))}, {random.choice(('0', 'O_DSYNC'))})"),
                ("", f"put('{path}', {data}, 0); sync('{path}', fdatasync)"),
                ("", random.choice((f"truncate('{path}', 2)", f"allocate('{path}')"))),
                ("", f"write_back('{path}', {random.randrange(2)})"),
                ("", f"sync('{path}', {random.choice(('fsync', 'fdatasync'))})"),
                ("", f"sync('{random.choice('.d')}')"),
            )
        )
        calls.append(call)
        if kind in ("moves", "removes"):
            paths.remove(path)
        if kind in ("makes", "moves"):
            paths = sorted({*paths, other})
        if not paths:
            break
    return "; ".join(calls)


def populate(folder: Path) -> Path:
    (folder / "d").mkdir(parents=True)
    for path, content in FIRST.items():
        (folder / path).write_bytes(content)
    return folder


def files_in(folder: Path) -> Files:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def program(calls: str) -> Sequence[str]:
    return sys.executable, "-IS", "-c", PRELUDE + calls


def run_command(*command: object) -> None:
    subprocess.run([*map(str, command)], check=True, stdout=subprocess.DEVNULL)


@contextmanager
def mounted(image: Path) -> Iterator[Path]:
    (folder := image.with_suffix(".mounted")).mkdir()
    run_command("mount", "-o", "loop", image, folder)
    try:
        yield folder
    finally:
        run_command("umount", folder)
        image.unlink()


def files_after_real_power_failure(kind: str, calls: str, folder: Path) -> Files:
    require(f"mkfs.{kind}")
    empty, image, copy = folder.parent / f"empty.{kind}", folder / "disk", folder / "copy"
    if not empty.exists():
        run_command("truncate", "-s", "320M", empty)
        run_command(
            f"mkfs.{kind}", "-q", *(("-b", 4096) if kind == "ext4" else ()), empty
        )  # A small ext4 has blocks of 1 kB.
        run_command("fallocate", "--dig-holes", empty)
    run_command("cp", "--sparse=always", empty, image)
    with mounted(image) as root:
        run_command("sync", "-f", populate(root / "n1"))
        subprocess.run(program(calls), cwd=root / "n1", check=True)
        copied = None
        while copied != (copied := image.stat().st_mtime_ns):  # A copy of an image that changes is no real state.
            run_command("cp", "--sparse=always", image, copy)
    with mounted(copy) as root:
        return files_in(root / "n1")


def simulated(kind: str, calls: str, folder: Path, draws: int = DRAWS) -> Iterator[Files]:
    """The files after a kill, and then after one power failure for each draw."""
    directory, found = populate(folder / "n1"), []

    def nothing(unsynced: Unsynced) -> Survivors:
        inodes = {path.stat().st_ino: path for path in folder.rglob("*") if path.is_file()}
        found.append((unsynced, {inode: path.read_bytes() for inode, path in inodes.items()}))
        return Survivors(unsynced.durable, (), {})

    with closing(Tracer(folder, best_isolation())) as tracer:
        tracer.mount(0, "n1", 1, NAMINGS[kind])
        tracer.start(0, program(calls), "n1", folder / "log", 1)
        done = tracer.advance(0, 0, 0)
        while done.next is not None:
            done = tracer.advance(0, done.next, 0)
        assert done.code == 0
        after_kill = files_in(directory)
        cut_power(directory, folder / REMOVED_FOLDER, tracer.unsynced(0), NAMINGS[kind], nothing)
    yield after_kill
    [(unsynced, durable)] = found
    for turn in range(draws):
        kept = unsynced.after_power_failure(Random(turn), turn)
        contents = defaultdict(bytearray, {inode: bytearray(content) for inode, content in durable.items()})
        for write in kept.writes:
            write.apply(contents[write.file])
        yield {path: bytes(contents[inode]) for path, inode in kept.tree.walk() if inode not in kept.tree.directories}


@pytest.mark.parametrize("loss", LOSSES)
def test_the_simulator_produces_each_kind_of_data_loss(loss: str, tmp_path: Path) -> None:
    kind, calls, path, left = LOSSES[loss]
    assert left in (files.get(path) for files in simulated(kind, calls, tmp_path, 200))


@pytest.mark.parametrize(
    ("kind", "then"), [("ext4", "sync('.')"), ("ext4", "put('wal', b'x'); sync('wal')"), ("btrfs", "sync('data')")]
)
def test_the_simulator_keeps_a_rename_that_a_sync_has_covered(kind: str, then: str, tmp_path: Path) -> None:
    assert {files["data"] for files in simulated(kind, f"{REPLACE}; {then}", tmp_path, 50)} == {b"new"}


def test_any_sync_of_a_new_file_keeps_its_name(tmp_path: Path) -> None:
    assert all("new" in files for files in simulated("ext4", "put('new', b''); sync('new', fdatasync)", tmp_path, 20))


@pytest.mark.parametrize("seed", range(8))
def test_a_write_with_dsync_keeps_its_pages_among_any_other_writes(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    calls = [f"put('d/log', b'{each}' * {random.randrange(1, 6000)}, {random.randrange(9000)})" for each in "abcd"]
    page = slice(start := 4096 * (seed % 2), start + 4096)
    calls.append(f"put('d/log', b'!', {start + 7}, O_DSYNC)")
    assert len({files["d/log"][page] for files in simulated("ext4", "; ".join(calls), tmp_path, 60)}) == 1


@real
@pytest.mark.parametrize("loss", LOSSES)
def test_each_simulated_loss_occurs_on_a_real_file_system(loss: str, tmp_path: Path) -> None:
    kind, calls, path, left = LOSSES[loss]
    assert files_after_real_power_failure(kind, calls, tmp_path).get(path) == left


@real
@pytest.mark.parametrize(
    ("kind", "calls"),
    [
        ("ext4", f"put('new', b'new'); rename('new', 'data'); {COMMITS}"),
        ("ext4", f"{REPLACE}; time.sleep({EXT4_COMMIT_NS / SECOND})"),
    ],
)
def test_data_modeled_as_durable_survives_on_real_file_systems(kind: str, calls: str, tmp_path: Path) -> None:
    assert files_after_real_power_failure(kind, calls, tmp_path)["data"] == b"new"


@real
@pytest.mark.parametrize("kind", NAMINGS)
def test_linux_writes_back_in_time(kind: str, tmp_path: Path) -> None:
    if int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) > 3000:
        pytest.skip("this machine writes back later than Linux does by default")
    assert (
        files_after_real_power_failure(kind, f"put('new', b'new'); time.sleep({WRITE_BACK_NS / SECOND})", tmp_path)[
            "new"
        ]
        == b"new"
    )


@real
@pytest.mark.parametrize("kind", NAMINGS)
@pytest.mark.parametrize("seed", range(SEQUENCES))
def test_each_real_state_can_be_simulated(seed: int, kind: str, tmp_path: Path) -> None:
    calls = random_calls(seed)
    left = files_after_real_power_failure(kind, calls, tmp_path)
    runs = {path: [(chr(byte), len([*run])) for byte, run in groupby(content)] for path, content in left.items()}
    assert left in simulated(kind, calls, tmp_path), f"{calls} has left {runs}"
