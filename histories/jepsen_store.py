"""Reads the folder that Jepsen or Maelstrom stores for a test: which file is the history, and what was tested."""

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from . import archives, files
from .field_mapping import FieldMapping

HISTORIES: Final = ("history.edn", "history.txt", "jepsen.log")
"""The history of a test, the best first: without times, or with much else between the operations."""

_MARKS: Final = frozenset(("results.edn", "test.fressian", "test.jepsen", "jepsen.log"))
"""One of these is in every folder of a test."""

_ENDINGS: Final = (".png", ".svg", ".html", ".fressian", ".jepsen", ".json")

WORKLOADS: Final = (
    "echo",
    "unique-ids",
    "broadcast",
    "g-set",
    "g-counter",
    "pn-counter",
    "lin-kv",
    "kafka",
    "txn-list-append",
    "txn-rw-register",
)
"""The workloads of Maelstrom."""

_BEGINNING: Final = 1 << 20
"""How many bytes of a file are searched for the options of the test."""


class Store(Struct, frozen=True):
    """The facts that the folder of a test holds beside its history."""

    workload: str | None = None
    """One of WORKLOADS, if Maelstrom ran the test."""
    consistency_models: tuple[str, ...] = ()
    """The names that Elle has for the levels which transactions must keep."""
    availability: float = 0.0
    """The share of operations that must be ok."""
    is_cut_short: bool = False
    """Whether the test was stopped before its last operations."""
    final: int = 0
    """How many operations at the end of the history are marked `:final? true`."""


def file_of(path: str) -> str:
    """The history of the test in the folder; any other path as it is."""
    return next(filter(os.path.isfile, (os.path.join(path, name) for name in HISTORIES)), path)


def store_of(file: str, reading: FieldMapping | None) -> Store:
    """The facts of the test whose history was read from the file. A file of another name is in no store."""
    folder, name = os.path.split(file)
    final = _marked_final(file) if reading and "final?" in reading.fields.get("none", ()) else 0
    if not name.startswith(HISTORIES):  # it may be compressed
        return Store(final=final)
    log = _beginning(folder, "jepsen.log")
    options = _logged_options(log) or _stored_options(_beginning(folder, "test.jepsen"))
    share = "".join(options.get("availability", ()))
    return Store(
        _workload(folder, options),
        tuple(options.get("consistency-models", ())),
        1.0 if share == "total" else float(share) if re.fullmatch(r"[01](\.\d+)?", share) else 0.0,
        name.startswith("jepsen.log") and b"Running test:" in log and b"Run complete" not in files.read(file),
        final,
    )


def _marked_final(file: str) -> int:
    if not os.path.isfile(archives.around(file)):
        return 0  # a pipe can be read only once
    marked = re.findall(rb"(?m)^.*:final\?[\s,]+true.*", files.read(file))
    return sum(b":invoke" in line for line in marked)


def _beginning(folder: str, name: str) -> bytes:
    with suppress(HistoryError):  # people keep only some files of a store
        return files.read(os.path.join(folder, name), _BEGINNING)
    return b""


def _logged_options(log: bytes) -> dict[str, list[str]]:
    """The words of each option in the map that Jepsen prints at the start of its log, one option in a line."""
    test = re.search(rb"Running test:\r?\n(\{.*(?:\n .*)*)", log)
    found = re.findall(rb"(?m)^[ {]:([\w-]+)\s+([\[(#]\{?[^\])}]*|[^\s,}]+)", test[1] if test else b"")
    return {name.decode(): re.findall(r"[\w.-]+", value.decode(errors="replace")) for name, value in found}


def _stored_options(test: bytes) -> dict[str, list[str]]:
    """The same in `test.jepsen`, for a store without its log. Only options whose values are keywords are found.

    The file is in Fressian. A keyword is a mark and a text, and a list of them begins with one or two bytes.
    """
    keyword = rb"\xca\xf7\xcd(?:\xe3.|[\xda-\xe1])([\w?-]+)"
    options = {}
    for name, most in ((b"workload", 1), (b"availability", 1), (b"consistency-models", 7), (b"log-net-send", 0)):
        if found := re.search(rb"(?s)\xe3.%s([\xe5-\xeb]?)((?:%s)*)" % (name, keyword), test):
            count = found[1][0] - 0xE4 if found[1] else 1
            options[name.decode()] = [word.decode() for word in re.findall(keyword, found[2], re.S)][: min(count, most)]
    return options


def _workload(folder: str, options: dict[str, list[str]]) -> str | None:
    """The workload in Maelstrom's options, else in the path `WORKLOAD/TIME`, else by the fields of its results."""
    if options:
        named = "".join(options.get("workload", ()))
        return named if "log-net-send" in options and named in WORKLOADS else None
    results = _beginning(folder, "results.edn")
    if results and not re.search(rb":net\s+\{|:msgs-per-op", results):
        return None
    named = os.path.basename(os.path.dirname(os.path.realpath(folder)))
    if named in WORKLOADS:
        return named
    return "pn-counter" if b":final-reads" in results else "g-set" if b":stable-count" in results else None


def histories(paths: Iterable[str]) -> Sequence[str]:
    """The files that may be histories: of each folder of a test only one, and what Jepsen did not put there.

    Folders in it hold the logs of nodes, and parts of the history for each key.
    """
    by_folder: dict[str, dict[str, str]] = {}
    paths = list(paths)
    for file in paths:
        folder, name = os.path.split(file)
        by_folder.setdefault(folder, {})[name] = file
    kept: set[str] = set()
    tests: list[str] = []
    for folder in sorted(by_folder):
        names = by_folder[folder]
        if any(folder.startswith(os.path.join(test, "")) for test in tests):
            continue
        recorded = next((name for name in HISTORIES if name in names), None)
        if recorded is None or _MARKS.isdisjoint(names):
            kept.update(names.values())
            continue
        tests.append(folder)
        kept.update(file for name, file in names.items() if name == recorded or not _is_of_jepsen(name))
    return [file for file in paths if file in kept]


def _is_of_jepsen(name: str) -> bool:
    return name in HISTORIES or name in _MARKS or name.endswith(_ENDINGS)
