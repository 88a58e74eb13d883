"""Finds the assertions in a Python file, with the scanner of the Python SDK.

That SDK does not write a catalogue. Without one, a `reachable` assertion that no run reaches would go unreported.
"""

import os
import tokenize
from functools import lru_cache

lazy from antithesis.catalog import scan_source  # It is optional.

from .lines import Evaluation, Location


def declared_in(file: str) -> tuple[Evaluation, ...]:
    """Return the assertions declared in a file, or none if the file or the SDK is not on this machine."""
    if not (file.endswith(".py") and os.path.isabs(file) and os.path.isfile(file)):
        return ()
    return _scan(file, os.stat(file).st_mtime_ns)


@lru_cache(maxsize=1024)
def _scan(file: str, modified: int) -> tuple[Evaluation, ...]:
    """`modified` is only part of the cache key, so that an edited file is scanned again."""
    try:
        with tokenize.open(file) as source:
            declarations = scan_source(source.read(), file)
    except ImportError, OSError, SyntaxError, ValueError:
        return ()
    return tuple(
        Evaluation(
            assert_type=declaration.kind.assert_type.value,
            message=declaration.message,
            hit=False,  # A declaration, not a result.
            must_hit=declaration.kind.must_hit,
            location=Location(file, declaration.location.function, declaration.location.begin_line),
        )
        for declaration in declarations
    )
