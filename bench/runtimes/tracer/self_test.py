"""Checks whether this machine can run the tracer, and with which isolation, by tracing a small program."""

import tempfile
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import Final

from splitbrain.errors import BenchError, UsageError

from .isolation import Isolation, allowed_isolations, has_random_addresses
from .tracer import Tracer

_ECHO: Final = ("/bin/sh", "-c", 'read -r line; echo "$line"')
_LINE: Final = b"traced\n"


def tracer_unavailable_reason() -> str:
    """Return why this machine cannot run the tracer, as a clause; "" if it can."""
    return isolation_unavailable_reason(best_isolation())


def best_isolation() -> Isolation:
    """Return the first allowed isolation that works here, or else the last one, which needs the fewest rights."""
    *preferred, last = allowed_isolations()
    return next((isolation for isolation in preferred if not isolation_unavailable_reason(isolation)), last)


def isolation_note() -> str:
    """Describe the limitations if runs here are simulated without namespaces; otherwise return ""."""
    if best_isolation() == "namespaces" or tracer_unavailable_reason():
        return ""
    note = "simulating without Linux namespaces: no UDP or Compose"
    return f"{note}, and random memory addresses can affect replays" if has_random_addresses() else note


@cache
def isolation_unavailable_reason(isolation: Isolation) -> str:
    """Return why the tracer cannot run with this isolation, as a clause; "" if it can."""
    try:
        with tempfile.TemporaryDirectory() as folder, closing(Tracer(Path(folder), isolation)) as tracer:
            tracer.start(0, _ECHO, ".", Path(folder, "log"), seed=0)
            last = tracer.advance(0, 0, 0, _LINE)  # Run node 0 at time 0, with the line as input.
            output = last.output
            while last.next is not None:  # the time at which it needs to run again
                last = tracer.advance(0, last.next, 0)
                output += last.output
    except (UsageError, BenchError) as error:
        return str(error)
    return "" if output == _LINE else f"the tracer's self-test exited with code {last.code}"
