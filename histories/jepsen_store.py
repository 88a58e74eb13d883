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
"""The files that hold a test's history, best first. The later ones lack timestamps or contain other output."""

_TEST_FOLDER_FILES: Final = frozenset(("results.edn", "test.fressian", "test.jepsen", "jepsen.log"))
"""Every test folder contains at least one of these files."""

_JEPSEN_SUFFIXES: Final = (".png", ".svg", ".html", ".fressian", ".jepsen", ".json")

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

_HEAD_BYTES: Final = 1 << 20
"""How many bytes of a file are searched for the options of the test."""


class Store(Struct, frozen=True):
    """The metadata in a test folder."""

    workload: str | None = None
    """One of WORKLOADS, if Maelstrom ran the test."""
    consistency_models: tuple[str, ...] = ()
    """The required isolation levels, with Elle's names."""
    availability: float = 0.0
    """The share of operations that must be ok."""
    is_cut_short: bool = False
    """Whether the test was stopped before its last operations."""
    final: int = 0
    """How many operations at the end of the history are marked `:final? true`."""


def file_of(path: str) -> str:
    """Return the history file in a test folder. Any other path is returned unchanged."""
    return next(filter(os.path.isfile, (os.path.join(path, name) for name in HISTORIES)), path)


def store_of(file: str, mapping: FieldMapping | None) -> Store:
    """Read the metadata for a history file. Its folder is used only if the file has a name from `HISTORIES`."""
    folder, name = os.path.split(file)
    # The reader lists `:final?` among its ignored fields (`none`), so the file must be searched again.
    final = _count_final_operations(file) if mapping and "final?" in mapping.fields.get("none", ()) else 0
    if not name.startswith(HISTORIES):  # It may have a compression suffix.
        return Store(final=final)

    log = _read_head(folder, "jepsen.log")
    options = _logged_options(log) or _stored_options(_read_head(folder, "test.jepsen"))
    is_log_of_test = name.startswith("jepsen.log") and b"Running test:" in log
    return Store(
        workload=_workload(folder, options),
        consistency_models=tuple(options.get("consistency-models", ())),
        availability=_parse_availability("".join(options.get("availability", ()))),
        is_cut_short=is_log_of_test and b"Run complete" not in files.read(file),
        final=final,
    )


def _parse_availability(text: str) -> float:
    if text == "total":
        return 1.0
    return float(text) if re.fullmatch(r"[01](\.\d+)?", text) else 0.0


def _count_final_operations(file: str) -> int:
    if not os.path.isfile(archives.existing_prefix(file)):
        return 0  # a pipe can be read only once
    marked = re.findall(rb"(?m)^.*:final\?[\s,]+true.*", files.read(file))
    return sum(b":invoke" in line for line in marked)


def _read_head(folder: str, name: str) -> bytes:
    with suppress(HistoryError):  # Users often keep only some of the files.
        return files.read(os.path.join(folder, name), _HEAD_BYTES)
    return b""


def _logged_options(log: bytes) -> dict[str, list[str]]:
    """Parse the options map at the start of a Jepsen log, which has one option per line, into lists of words."""
    test = re.search(rb"Running test:\r?\n(\{.*(?:\n .*)*)", log)
    found = re.findall(rb"(?m)^[ {]:([\w-]+)\s+([\[(#]\{?[^\])}]*|[^\s,}]+)", test[1] if test else b"")
    return {name.decode(): re.findall(r"[\w.-]+", value.decode(errors="replace")) for name, value in found}


def _stored_options(test: bytes) -> dict[str, list[str]]:
    """Extract the keyword-valued options from `test.jepsen`, for a store without a log.

    The file is in Fressian: a keyword is a tag followed by a string, and a list has a header of one or two bytes.
    """
    keyword = rb"\xca\xf7\xcd(?:\xe3.|[\xda-\xe1])([\w?-]+)"
    options = {}
    # The most keywords in each option's value. For `log-net-send`, only its presence matters.
    keyword_limits = {b"workload": 1, b"availability": 1, b"consistency-models": 7, b"log-net-send": 0}
    for name, max_keywords in keyword_limits.items():
        if match := re.search(rb"(?s)\xe3.%s([\xe5-\xeb]?)((?:%s)*)" % (name, keyword), test):
            count = match[1][0] - 0xE4 if match[1] else 1  # A short list's header is 0xE4 plus its length.
            keywords = [word.decode() for word in re.findall(keyword, match[2], re.S)]
            options[name.decode()] = keywords[: min(count, max_keywords)]
    return options


def _workload(folder: str, options: dict[str, list[str]]) -> str | None:
    """Identify the Maelstrom workload from the options or, without them, the path `WORKLOAD/TIME` or the results."""
    if options:
        named = "".join(options.get("workload", ()))
        # Only Maelstrom has the option `log-net-send`, and network statistics in its results.
        return named if "log-net-send" in options and named in WORKLOADS else None
    results = _read_head(folder, "results.edn")
    if results and not re.search(rb":net\s+\{|:msgs-per-op", results):
        return None
    named = os.path.basename(os.path.dirname(os.path.realpath(folder)))
    if named in WORKLOADS:
        return named
    if b":final-reads" in results:
        return "pn-counter"
    return "g-set" if b":stable-count" in results else None


def histories(paths: Iterable[str]) -> Sequence[str]:
    """Return the files that may be histories. From a test folder, keep one history and any files not written by Jepsen.

    Its subfolders are skipped, because they hold node logs and per-key parts of the history.
    """
    by_folder: dict[str, dict[str, str]] = {}
    paths = list(paths)
    for file in paths:
        folder, name = os.path.split(file)
        by_folder.setdefault(folder, {})[name] = file
    selected: set[str] = set()
    tests: list[str] = []
    for folder in sorted(by_folder):
        names = by_folder[folder]
        if any(folder.startswith(os.path.join(test, "")) for test in tests):
            continue
        recorded = next((name for name in HISTORIES if name in names), None)
        if recorded is None or _TEST_FOLDER_FILES.isdisjoint(names):
            selected.update(names.values())
            continue
        tests.append(folder)
        selected.update(file for name, file in names.items() if name == recorded or not _is_jepsen_output(name))
    return [file for file in paths if file in selected]


def _is_jepsen_output(name: str) -> bool:
    return name in HISTORIES or name in _TEST_FOLDER_FILES or name.endswith(_JEPSEN_SUFFIXES)
