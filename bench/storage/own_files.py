"""Recognizes the files that any release of Splitbrain has written, because an output option may replace only those."""

import os
import re
from typing import Final, NamedTuple

from splitbrain.errors import UsageError
from splitbrain.support import output_file

_BEGINNING_BYTES: Final = 8192


class FileKind(NamedTuple):
    """A kind of output file, and the pattern of its beginning. Without a pattern, such a file is never replaced."""

    name: str
    beginning: bytes | None = None


HTML_REPORT: Final = FileKind(
    "an HTML report",
    rb'<!doctype html>\s*<html lang="en">\s*<head>\s*<meta charset="utf-8">\s*(<meta name="viewport"[^>]*>\s*)?'
    rb'<meta http-equiv="Content-Security-Policy" content="default-src \S+none\S+ img-src data:; style-src \S+sha256-',
)
CAMPAIGN_LINK: Final = FileKind("a link to a campaign", rb'<!doctype html>.*\n<title>Newest campaign</title><a href="')
JUNIT_XML: Final = FileKind(
    "a JUnit report", rb'<testsuites name=("[^"]*") tests="[^>]*>\s*<testsuite name=\1 skipped="\d+" tests="'
)
MARKDOWN_SUMMARY: Final = FileKind("a Markdown summary", rb"## .*: .*\n\n(.*\n\n)?\| system \| workload \| faults \|")
GRADE_TABLE: Final = FileKind("a grade table", rb'submission,points,possible,|\{\s*"format": \d+,\s*"lab": "')
REGRESSION_TEST: Final = FileKind("a regression test")
"""Users edit these."""


def require_replaceable(path: str | os.PathLike[str] | None, kind: FileKind) -> None:
    """Raise UsageError unless a file of this kind can be written there. Call it before the work starts.

    The path may be new, an empty file, a stream, or a file of that kind.
    """
    if path is None or output_file.is_stream(path):
        return
    if not os.path.isdir(folder := os.path.dirname(path) or "."):
        raise UsageError(f"{path}: there is no directory {folder}")
    try:
        with open(path, "rb") as file:
            beginning = file.read(_BEGINNING_BYTES)
    except FileNotFoundError:
        return
    except OSError as error:
        raise UsageError(f"{path}: cannot be replaced: {error.strerror}") from None
    if beginning and kind.beginning is None:
        raise UsageError(f"{path} already exists: choose a different name")
    if beginning and kind.beginning and not re.match(kind.beginning, beginning):
        raise UsageError(f"{path} already exists, and is not {kind.name} from Splitbrain: choose a different name")
