"""What rules return, and the two ways in which a list of them decides."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import ParamSpec, TypeAlias, TypeVar

P = ParamSpec("P")
T = TypeVar("T")

Meanings: TypeAlias = Sequence[str] | None
"""The meanings that a word may have, the likeliest first. Several become a question. None: the rule does not apply."""

Choices: TypeAlias = Sequence[Mapping[str, str]] | None
"""The ways to give meanings to fields, the likeliest first. Several become a question."""


def first(rules: Iterable[Callable[P, T | None]], *args: P.args, **kwargs: P.kwargs) -> T | None:
    """The result of the first rule that applies. A rule that does not apply returns None."""
    for rule in rules:
        if (found := rule(*args, **kwargs)) is not None:
            return found
    return None


def any_holds(rules: Iterable[Callable[P, object]], *args: P.args, **kwargs: P.kwargs) -> bool:
    """Whether one of the rules holds."""
    return any(rule(*args, **kwargs) for rule in rules)
