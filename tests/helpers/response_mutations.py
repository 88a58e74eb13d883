"""Damages one part of a response, as a faulty server might. The mutation tests of all checkers and clients share it.

A response is JSON data. For `{"a": 1}`, the mutations include `{}` (remove), `{"a": 1, "extra": 987654}` (add),
`{"a2": 1}` (rename) and `{"a": "1"}` (retype).
"""

KINDS = ("remove", "repeat", "add", "rename", "retype")
UNUSED_NUMBER = 987_654


def mutations(response):
    """Yield each `(kind, damaged response)`, in a fixed order. A tuple stays a tuple."""
    if response is not None:
        yield "remove", None
    yield from _changes(response)


def _changes(part):
    match part:
        case None:
            yield "add", UNUSED_NUMBER
        case bool():
            yield "rename", not part
            yield "retype", "maybe"
        case int() | float():
            yield "rename", UNUSED_NUMBER
            yield "repeat", [part, part]
            yield "retype", str(part)
        case str():
            yield "rename", f"{part}x"
            yield "add", f"{part} {UNUSED_NUMBER}"
            yield "add", f"{part} "
            yield "retype", [part]
            if part:
                yield "remove", part[:-1]
                yield "repeat", part * 2
        case dict():
            yield from _changes_of_object(part)
        case _:
            yield from ((kind, type(part)(items)) for kind, items in _changes_of_list([*part]))
            yield "retype", UNUSED_NUMBER


def _changes_of_list(items):
    yield "add", [*items, UNUSED_NUMBER]
    for index, item in enumerate(items):
        before, after = items[:index], items[index + 1 :]
        yield "remove", [*before, *after]
        yield "repeat", [*before, item, item, *after]
        for kind, changed in mutations(item):
            yield kind, [*before, changed, *after]


def _changes_of_object(fields):
    yield "add", {**fields, "extra": UNUSED_NUMBER}
    yield "retype", UNUSED_NUMBER
    for name, value in fields.items():
        others = {other: fields[other] for other in fields if other != name}
        yield "remove", others
        yield "rename", {**others, f"{name}2": value}
        for kind, changed in mutations(value):
            yield kind, {**fields, name: changed}
