"""Parses the errors of request handlers that Express and Fastify log."""

import json
import re
from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from .error_kinds import ErrorKind, kind_of
from .report import Catcher, Frame, Owner, Report, Stack

FRAME_START: Final = "    at "
STACK_HEADER: Final = re.compile(rf"(?P<error>(?P<class>\w*Error)(?: \[\w+\])?(?:: .*)?)\n(?P<frame>{FRAME_START}.*)")
"""Express prints only the stack trace. Its first line alone looks like the last line of a Python traceback."""
FASTIFY_HEADER: Final = re.compile(r'\{"level":(?:50|"error"),.*"res":\{"statusCode":5\d\d\},"err":\{')

_FRAME: Final = re.compile(rf"{FRAME_START}(?:async )?(?:(?P<function>.+?) \()?(?P<path>[^()]+):(?P<line>\d+):\d+")
_EXPRESS_ROUTER: Final = re.compile(r"node_modules/(express/lib/router|router)/")
_EXIT: Final = re.compile(r"Node\.js v\d")


def parse_stack(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this:

    TypeError: Cannot read properties of undefined (reading 'left')
        at quota (/src/app.js:3:45)
        at Layer.handleRequest (/src/node_modules/router/lib/layer.js:169:33)

    After an `await`, the router's frames are missing, so it may as well be an error that the program has handled.
    """
    frames = _frames([header["frame"], *lines])
    if not frames or any(map(_EXIT.match, lines)):  # The exit has its own report.
        return None
    kind = kind_of(header["error"], error_class=header["class"])
    is_in_router = any(_EXPRESS_ROUTER.search(frame.path) for frame in frames)
    if not is_in_router and kind is ErrorKind.OTHER:  # Most programs print the errors that they handle in this way.
        return None
    catcher = Catcher.FRAMEWORK if is_in_router else Catcher.UNKNOWN
    return Report("uncaught exception", header["error"], [Stack(frames)], error_kind=kind, catcher=catcher)


def parse_fastify(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse the JSON record of a response with a server error. Its field `err` has a `type` and a `stack`."""
    try:
        logged = json.loads(header.string)["err"]
        error_class = str(logged["type"])
        error, *rest = logged["stack"].split("\n")
    except ValueError, RecursionError, KeyError, AttributeError:
        return None
    if not (frames := _frames(rest)):
        return None
    kind = kind_of(error, error_class=error_class)
    return Report("uncaught exception", error, [Stack(frames)], error_kind=kind, catcher=Catcher.FRAMEWORK)


def _frames(lines: Sequence[str]) -> list[Frame]:
    matches = filter(None, map(_FRAME.match, takewhile(lambda line: line.startswith(FRAME_START), lines)))
    return [Frame(_owner(each["path"]), each["path"], int(each["line"]), each["function"] or "") for each in matches]


def _owner(path: str) -> Owner:
    if path.startswith("node:"):
        return Owner.RUNTIME
    return Owner.DEPENDENCY if "node_modules/" in path else Owner.PROGRAM
