"""The operations of an object store, taken apart: what each expects, what it writes, and which tag it shows."""

from typing import Final, TypeAlias

from msgspec import Struct

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Anything

FUNCTIONS: Final = frozenset({"get", "put", "delete", "create", "put-if", "delete-if"})
CONDITIONAL: Final = frozenset({"create", "put-if", "delete-if"})

Expected: TypeAlias = "Value | Anything"

EXISTS: Final = "*"
"""The condition that every tag meets, as in `If-Match: *`."""


class Request(Struct, frozen=True):
    """One operation with its answer. An operation of unknown outcome is described as if it took effect.

    `expects` is a tag, EXISTS, None for a missing object, or ANY without a condition; a get expects what it found. If
    the request is `refused`, the object was not as expected. `content` and `tag` were written or found; None stands
    for one that was not recorded.
    """

    expects: Expected = ANY
    refused: bool = False
    puts: bool = False
    deletes: bool = False
    content: Value = None
    tag: Value = None

    @property
    def needed_tag(self) -> Value:
        """The tag that the object must have had; None if there is no such tag."""
        return None if self.refused or isinstance(self.expects, Anything) or self.expects == EXISTS else self.expects

    @property
    def shows_pair(self) -> bool:
        """Whether it tells that a tag belongs to a content."""
        return self.tag is not None and (self.puts or self.content is not None)


def request_of(operation: Operation) -> Request:
    """Take the operation apart. Raises OperationError if a condition lacks its tag."""
    f, answer = operation.f, operation.output if operation.outcome == "ok" else None
    if f == "get":
        if answer is None:
            return Request(None if operation.outcome == "ok" else ANY)
        content, tag = content_and_tag(answer)
        return Request(EXISTS if tag is None else tag, content=content, tag=tag)
    expects, content = _arguments(operation)
    if answer is False and f in CONDITIONAL:
        return Request(expects, refused=True)
    if f in ("delete", "delete-if"):
        return Request(expects, deletes=True)
    return Request(expects, puts=True, content=content, tag=None if isinstance(answer, bool) else answer)


def content_and_tag(answer: Value) -> tuple[Value, Value]:
    """The parts of the answer of a get. One that is no pair is a content without its tag."""
    return (answer[0], answer[1]) if isinstance(answer, tuple) and len(answer) == 2 else (answer, None)


def _arguments(operation: Operation) -> tuple[Expected, Value]:
    given = operation.input
    if operation.f not in ("put-if", "delete-if"):
        return None if operation.f == "create" else ANY, given
    if operation.f == "delete-if" and given is not None:
        return given, None
    if isinstance(given, tuple) and len(given) == 2 and given[0] is not None:
        return given[0], given[1]
    what = "a tag" if operation.f == "delete-if" else "the list [tag, content]"
    raise OperationError(
        f"operation {operation.index}: the input of a {operation.f} must be {what}, not {given!r}", operation.index
    )
