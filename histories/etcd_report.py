"""Reads the folder of one of etcd's robustness tests, which has a file of requests for each client."""

import os
import re
from collections.abc import Iterable, Sequence
from typing import Final

_CLIENT: Final = re.compile(r"client-([0-9]+)")
_NAME: Final = "operations.json"


def report_of(file: str) -> str | None:
    """The folder of the test that the file is a part of; None if it is none."""
    folder, name = os.path.split(file)
    report, client = os.path.split(folder)
    return report if name == _NAME and _CLIENT.fullmatch(client) else None


def clients(report: str, files: Iterable[str]) -> Sequence[str]:
    """Those of the files that hold what the clients of this test did, in the order of their numbers."""
    found = [file for file in files if report_of(file) == report]
    return sorted(found, key=lambda file: int(os.path.basename(os.path.dirname(file)).removeprefix("client-")))


def in_folder(report: str) -> Sequence[str]:
    """The same of a folder on disk; none if it is not that of such a test."""
    try:
        names = [each.name for each in os.scandir(report) if _CLIENT.fullmatch(each.name)]
    except OSError:
        return ()
    files = [os.path.join(report, name, _NAME) for name in names]
    return clients(report, filter(os.path.isfile, files))
