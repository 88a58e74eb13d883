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
from compression import zstd
from pathlib import Path

import pytest

from splitbrain import load, save
from splitbrain.errors import HistoryError
from splitbrain.histories import archives
from splitbrain.histories.files import MAX_FILE_BYTES, read
from splitbrain.histories.recognition import may_be_history
from splitbrain.support.encoding import as_utf8

TEXT = '{"name": "größe"}\n' * 3

FORMS: dict[str, Callable[[bytes], bytes]] = {
    "plain": lambda data: data,
    "gzip": gzip.compress,
    "gzip in two parts": lambda data: gzip.compress(data[:20]) + gzip.compress(data[20:]),
    "bz2": bz2.compress,
    "xz": lzma.compress,
    "zstd": zstd.compress,
}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_any_form_and_encoding(tmp_path: Path, form: str, encoding: str) -> None:
    path = tmp_path / "text"
    path.write_bytes(FORMS[form](TEXT.encode(encoding)))
    assert read(path).decode() == TEXT
    assert TEXT.encode().startswith(read(path, 24))


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-32"])
def test_a_truncated_last_character_is_dropped(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "text").write_bytes(TEXT.encode(encoding)[:-1])
    assert read(tmp_path / "text").decode() == TEXT[:-1]


@pytest.mark.parametrize("end", ["", "\r", "\r\n"])
def test_lines_may_end_with_a_carriage_return(tmp_path: Path, end: str) -> None:
    lines = ("0\t:invoke\t:write\t1", "0\t:ok\t:write\t1", "1\t:invoke\t:read\tnil", "1\t:ok\t:read\t1")
    (tmp_path / "history.txt").write_bytes(("\r".join(lines) + end).encode())
    assert [operation.outcome for operation in load(tmp_path / "history.txt").operations] == ["ok", "ok"]


def test_utf8_is_not_copied() -> None:
    data = TEXT.encode()
    assert as_utf8(data, "text") is data


def test_a_binary_file_is_no_history(tmp_path: Path) -> None:
    (path := tmp_path / ".DS_Store").write_bytes(b"\0\0\0\1Bud1\0\0\x10\0")
    assert not may_be_history(str(path))
    with pytest.raises(HistoryError, match="DS_Store:1: not a text file"):
        load(path)


@pytest.mark.parametrize("kind", ["zip", "tar", "gztar", "zstdtar"])
@pytest.mark.parametrize("form", ["plain", "zstd"])
def test_members_of_archives(tmp_path: Path, kind: str, form: str) -> None:
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "h").write_bytes(FORMS[form](TEXT.encode()))
    assert read(Path(shutil.make_archive(str(tmp_path / "a"), kind, tmp_path / "in"), "h")).decode() == TEXT


def test_a_member_of_an_archive_is_read_on_windows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def open_as_on_windows(path, mode):
        raise FileNotFoundError(path)  # Unix says that the archive is not a directory.

    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "h").write_text(TEXT, "utf-8")
    archive = shutil.make_archive(str(tmp_path / "a"), "zip", tmp_path / "in")
    monkeypatch.setattr("splitbrain.histories.files.open", open_as_on_windows, raising=False)
    assert read(Path(archive, "h")).decode() == TEXT
    with pytest.raises(HistoryError, match="no such file"):
        read(Path(archive, "other"))


def test_a_history_is_saved_compressed(tmp_path: Path) -> None:
    (tmp_path / "in.jsonl").write_text('{"client": 0, "op": "write", "value": 3, "start": 1000, "end": 2000}\n')
    history = load(tmp_path / "in.jsonl")
    save(history, tmp_path / "h.jsonl")
    save(history, tmp_path / "h.jsonl.zst")
    assert zstd.decompress((tmp_path / "h.jsonl.zst").read_bytes()) == (tmp_path / "h.jsonl").read_bytes()
    save(history, tmp_path / "h.jsonl.gz")
    assert (tmp_path / "h.jsonl.gz").read_bytes()[4:8] == bytes(4)  # no timestamp, so equal histories give equal files


@pytest.mark.parametrize("form", FORMS)
def test_pipes_and_standard_input(tmp_path: Path, form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    writer = threading.Thread(target=pipe.write_bytes, args=(FORMS[form](TEXT.encode()),))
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
