"""Finds the history in the folder that Jepsen stores for a test."""

import os
from collections.abc import Iterable, Sequence
from typing import Final

HISTORIES: Final = ("history.edn", "history.txt", "jepsen.log")
"""The history of a test, the best first: without times, or with much else between the operations."""

_MARKS: Final = frozenset(("results.edn", "test.fressian", "test.jepsen", "jepsen.log"))
"""One of these is in every folder of a test."""

_ENDINGS: Final = (".png", ".svg", ".html", ".fressian", ".jepsen", ".json")


def histories(files: Iterable[str]) -> Sequence[str]:
    """Those of the files that may be histories: of each folder of a test only one, and what Jepsen did not put there.

    Folders in it hold the logs of nodes, and parts of the history for each key.
    """
    by_folder: dict[str, dict[str, str]] = {}
    files = list(files)
    for file in files:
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
    return [file for file in files if file in kept]


def _is_of_jepsen(name: str) -> bool:
    return name in HISTORIES or name in _MARKS or name.endswith(_ENDINGS)
