"""Parses YAML records: a list of maps, possibly nested in other maps, or one map per document."""

import re
from typing import Any, Final

lazy import yaml

from splitbrain.errors import HistoryError

from ...value import MAX_DEPTH
from .lines import Record, Source
from .tables import value_of

_NAME: Final = r"""(?:[\w.-]++|'[^'\n]*+'|"[^"\n]*+"):(?=\s)"""
_BLANK_OR_COMMENT: Final = r" *+(?:#.*+)?\r?\n"
# Matches up to a first record: `- {op: ...`, `- op: ...` with a second field, or a map between `---` lines.
_BEGINNING: Final = re.compile(
    rf"(?:{_BLANK_OR_COMMENT}|(?:---|%YAML|{_NAME}| ++\S|- ).*+\n)*?"  # comments, and settings before the list
    rf"(?: *+-\s++(?:&\S++\s++)?(?:\{{{_NAME}|{_NAME}.*+\n(?:{_BLANK_OR_COMMENT}| ++.*+\n)*? ++{_NAME})"
    rf"|--- *+(?:\{{|\r?\n){_NAME}(?:.*+\n)+?---\s)"
)
_FLOW: Final = re.compile(r"(?:\{\w++: (?:(?:.|\n+ )*?:\s+)??)?\[(?:&\w++ )?\{\w++: ")  # As in `{ops: [{op: `.
_MAX_DETECTION_CHARS: Final = 1 << 14

_CONSTANTS: Final = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL", ".nan", ".NaN")),
    **dict.fromkeys((".inf", ".Inf"), float("inf")),
}


class NotYamlError(HistoryError):
    """A YAML syntax error."""


def is_yaml(text: str) -> bool:
    """Whether the text begins like records in YAML."""
    return _BEGINNING.match(text[:_MAX_DETECTION_CHARS]) is not None


def may_be_flow(text: str) -> bool:
    """Return whether the text starts like records in YAML's flow style, which some languages also print."""
    return _FLOW.match(text[:_MAX_DETECTION_CHARS]) is not None


def documents(source: Source, text: str) -> tuple[list[Any], dict[int, int]]:
    """The documents in the text, and the line of each map by its `id`. Raises `HistoryError`.

    The values are built from the events of the parser, so an alias is refused before it can expand.
    """
    parsed: list[Any] = []
    lines: dict[int, int] = {}
    open_collections: list[tuple[Any, list[Any]]] = []  # Each one's start event, and its parent's items.
    items = parsed  # The innermost collection's items. In a map, names and values alternate.
    try:
        for event in yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)):
            if isinstance(event, yaml.ScalarEvent):
                is_name = (
                    open_collections
                    and len(items) % 2 == 0
                    and isinstance(open_collections[-1][0], yaml.MappingStartEvent)
                )
                # A scalar with a `style`, such as quotes, is always a string.
                items.append(event.value if event.style or is_name else _plain(event.value))
                continue
            source.number = event.start_mark.line + 1 if event.start_mark else 0
            if isinstance(event, yaml.AliasEvent):
                raise source.error_here("YAML aliases are not supported: expand them, or save the history as JSON")
            if isinstance(event, yaml.CollectionStartEvent):
                if len(open_collections) >= MAX_DEPTH:
                    raise source.error_here(f"nested deeper than {MAX_DEPTH}: use flatter values")
                open_collections.append((event, items))
                items = []
            elif isinstance(event, yaml.CollectionEndEvent):
                start, outer = open_collections.pop()
                value = items
                items = outer
                items.append(value if isinstance(event, yaml.SequenceEndEvent) else _map(value, start.tag))
                lines[id(items[-1])] = start.start_mark.line + 1
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        why = f"not YAML: {getattr(error, 'problem', None) or error}"
        raise NotYamlError(why, source.path, mark.line + 1 if mark else source.number) from None
    return parsed, lines


def _map(items: list[Any], tag: str | None) -> Record | list[Any]:
    """Build a map from alternating names and values. YAML writes a set as a map without values."""
    names = [*map(str, items[::2])]
    if tag == "tag:yaml.org,2002:set":
        return [*map(_plain, names)]
    return dict(zip(names, items[1::2], strict=True))


def _plain(scalar: str) -> Any:
    """The value of a scalar without quotation marks. `NA` and `None` are texts in YAML."""
    if scalar in _CONSTANTS:
        return _CONSTANTS[scalar]
    value = value_of(scalar)
    return scalar if value is None else value
