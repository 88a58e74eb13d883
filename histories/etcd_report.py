"""Reads the folder of one of etcd's robustness tests, which has a file of requests for each client."""

import os
import re
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from .field_mapping import Ambiguity, FieldMapping, Options, UnsupportedChoice, field_option

REQUESTS: Final = "operations.json"
WATCHES: Final = "watch.json"

_CLIENT: Final = re.compile(r"client-([0-9]+)")


def report_of(file: str, named: str = REQUESTS) -> str | None:
    """The folder of the test that the file is a part of; None if it is none."""
    folder, name = os.path.split(file)
    report, client = os.path.split(folder)
    return report if name == named and _CLIENT.fullmatch(client) else None


def clients(report: str, files: Iterable[str], named: str = REQUESTS) -> Sequence[str]:
    """Those of the files that hold what the clients of this test did, in the order of their numbers."""
    found = [file for file in files if report_of(file, named) == report.rstrip(os.sep)]
    return sorted(found, key=lambda file: int(os.path.basename(os.path.dirname(file)).removeprefix("client-")))


def in_folder(report: str, named: str = REQUESTS) -> Sequence[str]:
    """The same of a folder on disk; none if it is not that of such a test."""
    try:
        names = [each.name for each in os.scandir(report) if _CLIENT.fullmatch(each.name)]
    except OSError:
        return ()
    files = [os.path.join(report, name, named) for name in names]
    return clients(report, filter(os.path.isfile, files), named)


def with_watches(reading: FieldMapping, files: Sequence[str], options: Options) -> FieldMapping:
    """The reading with a question about these files of watches, which no checker judges."""
    passed_over = field_option("none", WATCHES)
    if not files:
        return reading
    reading = replace(reading, fields={**reading.fields, "none": (WATCHES,)})
    if passed_over.keys() <= options.keys():
        return reading
    more = f" and {len(files) - 1} more" * (len(files) > 1)
    doubt = UnsupportedChoice(
        "counted", "watches cannot be checked here: validate them with etcd's own tests", only_adds=True
    )
    question = Ambiguity(f"whether `{files[0]}`{more} should count", {"ignored": passed_over}, doubt)
    return replace(reading, questions=(*reading.questions, question))
