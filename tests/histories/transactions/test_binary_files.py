"""A binary file is never decoded as text, wherever it comes from."""

import gzip
import io
import shutil
import struct

import pytest


def bincode(key: int, number: int = 0) -> bytes:
    """A history of dbcop in which one session writes the key, and another reads it."""
    header = struct.pack("<5Q", number, 2, 2, 2, 2) + (struct.pack("<Q", 2) + b"db") * 3 + struct.pack("<Q", 2)
    return header + b"".join(struct.pack("<QQ?QQ??", 1, 1, writes, key, 1, True, True) for writes in (True, False))


@pytest.mark.parametrize("key", [1, 216, 0xDC00])
@pytest.mark.parametrize("number", [0, ord("{"), 216, 256, 0xFEFF])  # The last one looks like a byte-order mark.
def test_any_numbers(key, number, tmp_path, cli):
    (tmp_path / "history.bincode").write_bytes(bincode(key, number))
    cli("check", tmp_path / "history.bincode", expect=0)


@pytest.mark.parametrize("archive", ["", "zip", "gztar"])
def test_compressed_and_archived_files(archive, tmp_path, cli):
    folder = tmp_path / "runs"
    folder.mkdir()
    (folder / "a.bincode").write_bytes(bincode(216))
    (folder / "b.bincode.gz").write_bytes(gzip.compress(bincode(216)))
    path = shutil.make_archive(str(folder), archive, folder) if archive else folder
    assert len(cli("check --json", path, expect=0).stdout.splitlines()) == 2


def test_standard_input(cli, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(bincode(216))))
    cli("check -", expect=0)


def test_a_truncated_file_in_a_folder_is_not_skipped(tmp_path, cli):
    (tmp_path / "a.bincode").write_bytes(bincode(216))
    (tmp_path / "b.bincode").write_bytes(bincode(216)[:-5])
    assert "truncated" in cli("check", tmp_path, expect=254).stderr


@pytest.mark.parametrize("transaction", [1, 0xD8, 0xD8DC_0102_0304])
def test_a_log_of_cobra_is_not_a_text_file(transaction, tmp_path, cli):
    log = struct.pack(">cQcQQQcQ", b"S", transaction, b"W", 216, 0xDCDC, 0xD8D8, b"C", transaction)
    (tmp_path / "T0.log").write_bytes(log)
    assert "not a text file" in cli("check", tmp_path / "T0.log", expect=254).error
