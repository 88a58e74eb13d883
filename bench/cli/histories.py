"""Finds the history files in the paths passed to `splitbrain check`, searching folders and archives recursively.

Each history is a (display name, path) pair. For example, the argument `out` may give:

    name         path
    out/a.edn    out/a.edn
    out/run1     out/run1/history.jsonl    the only case in which the two differ
    out/etcd     out/etcd                  an etcd robustness report: the whole folder is one history

`HISTORY`, `TEST` and `CAMPAIGN` are file names. The last two identify run and campaign directories.
`jepsen_store.histories(paths)` filters paths: it drops the logs and duplicate histories in Jepsen's test folders.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct

from splitbrain.errors import HistoryError
from splitbrain.histories import archives, etcd_report, jepsen_store
from splitbrain.histories.recognition import may_be_history
from splitbrain.histories.store import load

from ..storage.file_names import CAMPAIGN, HISTORY, LATEST_CAMPAIGN, TEST


class HistoryFiles(Struct, frozen=True):
    """`files` holds a (display name, path) pair per history. `others` lists the files that are not histories."""

    files: tuple[tuple[str, str], ...]
    others: tuple[str, ...] = ()


def histories(path: str) -> HistoryFiles:
    """Find the histories in a file, run directory, folder or archive.

    The output of one Jepsen or etcd robustness test counts as one history. Raises HistoryError if a folder or archive
    contains none.
    """
    if os.path.isfile(os.path.join(path, HISTORY)):
        return HistoryFiles(tuple(_history_and_siblings(path, {os.path.realpath(path)})))
    # None if the path is not an archive.
    members = archives.members(path)
    if members is None and (not os.path.isdir(path) or etcd_report.in_folder(path)):
        return HistoryFiles(((path, path),))

    # List the candidates, and then separate the histories from the other files.
    entries = _walk(path, {os.path.realpath(path)}) if members is None else _archived(members)
    name_by_path = {file: name for name, file in entries}
    files: list[tuple[str, str]] = []
    others: list[str] = []
    for file in jepsen_store.histories(name_by_path):
        if found := _histories_in(name_by_path[file], file):
            files += found
        else:
            others.append(file)
    if not files:
        raise HistoryError(f"{'a folder' if members is None else 'an archive'} without a history", path)
    return HistoryFiles(tuple(files), tuple(others))


def _histories_in(name: str, file: str) -> Sequence[tuple[str, str]]:
    """Return the histories in a folder entry: the entry itself, the members of an archive, or none."""
    # If `name != file`, the entry is a `history.jsonl`, which needs no inspection.
    members = archives.members(file) if name == file and os.path.isfile(file) else None
    if members is None:
        return [(name, file)] if name != file or may_be_history(file) else []
    names = {member: member_name for member_name, member in _archived(members)}
    return [each for member in jepsen_store.histories(names) for each in _histories_in(names[member], member)]


def _archived(members: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield an archive's (name, path) pairs. A run directory yields only its history, and an etcd report its folder."""
    runs = {os.path.dirname(file) for file in members if os.path.basename(file) == HISTORY}
    reports = {report for file in members if (report := etcd_report.report_of(file)) is not None}
    yield from ((report, report) for report in sorted(reports))
    runs |= reports
    campaigns = {os.path.dirname(file) for file in members if os.path.basename(file) == CAMPAIGN}
    for file in members:
        folder = os.path.dirname(file)
        if os.path.basename(file) == HISTORY:
            yield folder, file
        elif folder in campaigns or _is_bookkeeping(os.path.basename(file)):
            continue
        # Any other file counts if it is outside all runs and reports. Joining "" appends a slash, so that `run1` does
        # not match `run10`.
        elif not any(os.path.join(file, "").startswith(os.path.join(run, "")) for run in runs):
            yield file, file


def _walk(folder: str, visited: set[str]) -> Iterator[tuple[str, str]]:
    """Yield (name, path) pairs recursively, sorted by name. `visited` collects the real paths of the folders.

    A run directory yields only its history, and a campaign directory only the histories of its runs.
    """
    try:
        names = sorted(os.listdir(folder))
    except OSError as error:
        raise HistoryError(f"cannot be read: {error.strerror}", folder) from None
    for name in names:
        path = os.path.join(folder, name)
        if os.path.isdir(path) and (not os.path.islink(path) or _is_safe_to_follow(path, visited)):
            visited.add(os.path.realpath(path))
            if os.path.isfile(os.path.join(path, HISTORY)):
                yield from _history_and_siblings(path, visited)
            elif etcd_report.in_folder(path):
                yield path, path
            else:
                yield from _walk(path, visited)
        elif os.path.isfile(path) and CAMPAIGN not in names and not _is_bookkeeping(name):
            yield path, path


def _is_bookkeeping(name: str) -> bool:
    """Whether Splitbrain writes such a file beside its runs. It is skipped without a warning."""
    return name in (".gitignore", LATEST_CAMPAIGN) or name.endswith(".html")


def _is_safe_to_follow(link: str, visited: set[str]) -> bool:
    """Return whether a symbolic link's target is neither inside a visited folder nor an ancestor of one."""
    target = os.path.realpath(link)
    return all(os.path.commonpath((target, each)) not in (target, each) for each in visited)


def _history_and_siblings(folder: str, visited: set[str]) -> Iterator[tuple[str, str]]:
    """Yield a folder's `history.jsonl`, and its other histories unless it is a run directory."""
    yield folder, os.path.join(folder, HISTORY)
    if not os.path.isfile(os.path.join(folder, TEST)):
        name_by_path = {file: name for name, file in _walk(folder, visited)}
        for file in jepsen_store.histories(name_by_path):
            is_same_history = os.path.splitext(file)[0] == os.path.join(folder, "history")  # perhaps in another format
            if not is_same_history:
                yield from _histories_in(name_by_path[file], file)


_PER_CLIENT_NAME: Final = r"(?i)(?:client|worker|thread|process|proc)[-_. ]?\d+\D*"


def per_client_files(files: Sequence[str]) -> Sequence[str]:
    """Return the files with per-client names such as `client-1.log`, if there are at least two."""
    matches = [file for file in files if len(files) > 1 and re.fullmatch(_PER_CLIENT_NAME, os.path.basename(file))]
    return matches if len(matches) > 1 else ()


def have_one_client_each(files: Sequence[str]) -> bool:
    """Return whether no file has several clients. The joined history may then be invalid even if each file is valid."""
    for file in files:
        with suppress(HistoryError):
            history = load(file)
            # Several process numbers may belong to one named client. `anonymous` counts operations without a client.
            names = dict(history.labels.clients)
            if not history.labels.anonymous and len({names.get(each, each) for each in history.columns.process}) > 1:
                return False
    return True


def checked_separately_warning(found: Sequence[str]) -> str:
    """Return the warning that per-client files were checked separately."""
    advice = "if they are parts of one history, pass --join"
    return f"{found[0]} and {len(found) - 1} more files are named after clients, and were checked separately: {advice}"


def skipped_files_warning(others: Sequence[str]) -> str:
    """Return the warning about skipped files."""
    if len(others) == 1:
        return f"{others[0]}: skipped, unrecognized format"
    more = "another file" if len(others) == 2 else f"{len(others) - 1} more files"
    return f"{others[0]} and {more}: skipped, unrecognized format"
