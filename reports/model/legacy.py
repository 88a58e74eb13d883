"""Derives the origin of a failure that a release up to 0.7 stored only as text.

That text, the *cause*, starts with the *finder*: the name of a checker or an invariant, or `crash`. `sentence` is the
full message, and `found_by` has the names of the finders that were stored with it.
"""

from collections.abc import Sequence

from splitbrain.compat.stored_text import finder_of, name_of, operation_of, signal_exit_code

from .origin import CRASH, Origin, exit_name


def origin_of(cause: str, sentence: str = "", found_by: Sequence[str] = ()) -> Origin:
    """Derive an origin from the text of a stored cause. Most crashes lack their location.

    >>> origin_of("linearizable: stale read, of get").reason
    'stale read'
    """
    finder = finder_of(cause, found_by) or cause.partition(": ")[0]
    if finder != CRASH:
        reason = cause.removeprefix(finder).removeprefix(": ")
        return Origin(finder, reason.removesuffix(f", of {operation_of(cause)}"))
    if (exit_code := signal_exit_code(sentence)) is not None:
        return Origin(CRASH, error=exit_name(exit_code))
    return Origin(CRASH, name_of(cause, [CRASH]).removeprefix("crash: "))
