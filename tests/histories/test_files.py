"""Text from files as people have them: compressed, in other encodings, through pipes."""

import bz2
import gzip
import io
import lzma
import os
import shutil
import sys
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from splitbrain.bench.definition.hosts import read_hosts
from splitbrain.errors import HistoryError
from splitbrain.histories import archives
from splitbrain.histories.files import MAX_FILE_BYTES, read
from splitbrain.nemesis.schedule_file import load_schedule

TEXT = '{"name": "größe"}\n' * 3

FORMS: dict[str, Callable[[bytes], bytes]] = {
    "plain": lambda data: data,
    "gzip": gzip.compress,
    "gzip in two parts": lambda data: gzip.compress(data[:20]) + gzip.compress(data[20:]),
    "bz2": bz2.compress,
    "xz": lzma.compress,
}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_any_form_and_encoding(tmp_path: Path, form: str, encoding: str) -> None:
    path = tmp_path / "text"
    path.write_bytes(FORMS[form](TEXT.encode(encoding)))
    assert read(path).decode() == TEXT
    assert TEXT.encode().startswith(read(path, 24))


def test_zstd_is_read_or_gets_an_install_hint(tmp_path: Path) -> None:
    path = tmp_path / "text.zst"
    path.write_bytes(b"\x28\xb5\x2f\xfd\x20\x03\x19\x00\x00abc")
    try:
        assert read(path) == b"abc"
    except HistoryError as error:
        assert "pip install backports.zstd" in error.reason  # noqa: PT017  # either is right


def test_pipes_and_standard_input(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    writer = threading.Thread(target=pipe.write_bytes, args=(gzip.compress(TEXT.encode()),))
    writer.start()
    assert read(pipe).decode() == TEXT
    writer.join()
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(TEXT.encode())))
    assert read("-").decode() == TEXT


def test_unreadable_files_are_rejected_with_a_reason(tmp_path: Path) -> None:
    path = tmp_path / "text.gz"
    path.write_bytes(gzip.compress(os.urandom(99))[:50])
    for wrong, why in ((path, "is truncated"), (tmp_path, "a directory"), (tmp_path / "no", "no such file")):
        with pytest.raises(HistoryError, match=why):
            read(wrong)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_hosts_and_plans_are_read_the_same_way(tmp_path: Path, encoding: str) -> None:
    hosts, plan = tmp_path / "lab.hosts", tmp_path / "faults.plan"
    hosts.write_text("# lab\n10.0.0.1\nroot@b:23\n", encoding=encoding)
    assert read_hosts(hosts) == ("10.0.0.1", "root@b:23")
    plan.write_text('[{"family":"kill","on":"s1","at":0,"lasts":100000000}]', encoding=encoding)
    assert [fault.family for fault in load_schedule(plan)] == ["kill"]


@pytest.mark.parametrize("kind", ["gz", "zip", "tar.gz"])
def test_a_file_that_unpacks_to_too_much_is_refused(kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archives, "_ALWAYS_ALLOWED_BYTES", 1000)
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "h").write_bytes(blanks := b" " * 5_000_000)
    if kind == "gz":
        (path := tmp_path / "h.gz").write_bytes(gzip.compress(blanks))
    else:
        path = Path(shutil.make_archive(str(tmp_path / "a"), {"tar.gz": "gztar"}.get(kind, kind), tmp_path / "in"), "h")
    with pytest.raises(HistoryError, match=r"h[.gz]*: unpacks to more than 200 times its size"):
        read(path)


def test_a_file_that_is_too_large_is_refused_unread(tmp_path: Path) -> None:
    with open(tmp_path / "h", "wb") as file:
        file.truncate(MAX_FILE_BYTES + 1)
    with pytest.raises(HistoryError, match="larger than 8 GiB"):
        read(tmp_path / "h")
