"""Locates the files in an etcd robustness test report, which has one `client-N` folder per client."""

import os
import re
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from .field_mapping import Ambiguity, FieldMapping, Options, UnsupportedChoice, field_option

REQUESTS_FILE: Final = "operations.json"
WATCHES_FILE: Final = "watch.json"

_CLIENT: Final = re.compile(r"client-([0-9]+)")


def report_of(file: str, file_name: str = REQUESTS_FILE) -> str | None:
    """Return the report folder that contains this client file, or None unless it is one called `file_name`."""
    folder, name = os.path.split(file)
    report, client = os.path.split(folder)
    return report if name == file_name and _CLIENT.fullmatch(client) else None


def clients(report: str, files: Iterable[str], file_name: str = REQUESTS_FILE) -> Sequence[str]:
    """Select the report's client files from `files`, sorted by client number."""
    client_files = [file for file in files if report_of(file, file_name) == report.rstrip(os.sep)]
    return sorted(client_files, key=lambda file: int(os.path.basename(os.path.dirname(file)).removeprefix("client-")))


def in_folder(report: str, file_name: str = REQUESTS_FILE) -> Sequence[str]:
    """Return the client files of a report on disk. The result is empty if the folder is not a report."""
    try:
        names = [entry.name for entry in os.scandir(report) if _CLIENT.fullmatch(entry.name)]
    except OSError:
        return ()
    files = [os.path.join(report, name, file_name) for name in names]
    return clients(report, filter(os.path.isfile, files), file_name)


def with_watches(mapping: FieldMapping, files: Sequence[str], options: Options) -> FieldMapping:
    """Add an ambiguity about the watch files, which are not checked, unless the user chose to ignore them."""
    ignore_option = field_option("none", WATCHES_FILE)  # `--fields none=watch.json`
    if not files:
        return mapping
    mapping = replace(mapping, fields={**mapping.fields, "none": (WATCHES_FILE,)})
    if ignore_option.keys() <= options.keys():
        return mapping
    more = f" and {len(files) - 1} more" if len(files) > 1 else ""
    # Watches could only add violations: an invalid verdict stands, but a valid one becomes unknown.
    unsupported = UnsupportedChoice(
        "counted", "watches cannot be checked here: validate them with etcd's own tests", only_adds=True
    )
    ambiguity = Ambiguity(f"whether `{files[0]}`{more} should count", {"ignored": ignore_option}, unsupported)
    return replace(mapping, questions=(*mapping.questions, ambiguity))
