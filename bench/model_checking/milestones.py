"""Staged goals, such as "first elect a leader": conditions that a search reaches before it looks for violations."""

import re
from types import FunctionType

from splitbrain.errors import UsageError

from ..definition import catalogue
from .space import Milestone


def milestone(text: str) -> Milestone:
    """The staged goal for a role (`leader`), for `answered=N`, or for a function of the nodes (`module:function`)."""
    if count := re.fullmatch(r"answered(?:=(\d+))?", text):
        return lambda _, succeeded: succeeded >= int(count[1] or 1)
    if text.startswith("answered="):
        raise UsageError(f"--first {text}: expected a number of operations, as in answered=2")
    if ":" not in text:
        return lambda nodes, _: any(node.role() == text for node in nodes.values())
    function = catalogue.load(text, {}, "--first condition", FunctionType)

    def holds(nodes: object, _: int) -> bool:
        try:
            return bool(function(nodes))
        except Exception as error:
            raise UsageError(f"the --first condition {text} raised {type(error).__name__}: {error}") from error

    return holds
