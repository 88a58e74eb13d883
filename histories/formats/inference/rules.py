"""The result types of inference rules, and two ways to evaluate a list of rules."""

from collections.abc import Callable, Iterable, Mapping, Sequence

type Meanings = Sequence[str] | None
"""A token's possible meanings, most likely first, or None if the rule does not apply. Several form an ambiguity."""

type Choices = Sequence[Mapping[str, str]] | None
"""Possible assignments of meanings to fields, most likely first. Several form an ambiguity."""


def first_result[**P, T](rules: Iterable[Callable[P, T | None]], *args: P.args, **kwargs: P.kwargs) -> T | None:
    """The result of the first rule that applies. A rule that does not apply returns None."""
    for rule in rules:
        if (result := rule(*args, **kwargs)) is not None:
            return result
    return None


def any_holds[**P](rules: Iterable[Callable[P, object]], *args: P.args, **kwargs: P.kwargs) -> bool:
    """Whether one of the rules holds."""
    return any(rule(*args, **kwargs) for rule in rules)
