"""Parses object store operations into their condition, content and tag.

A *tag* identifies an object's content, like an ETag. For example, `put-if ["a", 5] → "b"` becomes `Request(expects="a",
puts=True, content=5, tag="b")`. `create` expects a missing object.
"""

from typing import Final

from msgspec import Struct

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .model import ANY

FUNCTIONS: Final = frozenset({"get", "put", "delete", "create", "put-if", "delete-if"})
CONDITIONAL: Final = frozenset({"create", "put-if", "delete-if"})

type Expected = Value | ANY

EXISTS: Final = "*"
"""The condition that every tag meets, as in `If-Match: *`."""


class Request(Struct, frozen=True):
    """An operation and its response. An unknown outcome is described as if the operation took effect.

    Attributes:
        expects: A tag, EXISTS, None for a missing object, or ANY without a condition. A get expects its own result.
        refused: Whether the store reported that the condition was not met.
        content: The content that was written or read, or None if it was not recorded.
        tag: The tag that was returned, or None if it was not recorded.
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
        return None if self.refused or self.expects is ANY or self.expects == EXISTS else self.expects

    @property
    def has_tag_and_content(self) -> bool:
        """Whether the request reveals both a tag and its content."""
        return self.tag is not None and (self.puts or self.content is not None)


def request_of(operation: Operation) -> Request:
    """Parse the operation. Raise OperationError if a condition lacks its tag."""
    f = operation.f
    output = operation.output if operation.outcome == "ok" else None
    if f == "get":
        if output is None:
            return Request(None if operation.outcome == "ok" else ANY)
        content, tag = content_and_tag(output)
        return Request(EXISTS if tag is None else tag, content=content, tag=tag)
    expects, content = _arguments(operation)
    if output is False and f in CONDITIONAL:
        return Request(expects, refused=True)
    if f in ("delete", "delete-if"):
        return Request(expects, deletes=True)
    return Request(expects, puts=True, content=content, tag=None if isinstance(output, bool) else output)


def content_and_tag(response: Value) -> tuple[Value, Value]:
    """Split the result of a get. A value that is not a pair is content without a tag."""
    return (response[0], response[1]) if isinstance(response, tuple) and len(response) == 2 else (response, None)


def _arguments(operation: Operation) -> tuple[Expected, Value]:
    argument = operation.input
    if operation.f not in ("put-if", "delete-if"):
        return None if operation.f == "create" else ANY, argument
    if operation.f == "delete-if" and argument is not None:
        return argument, None
    if isinstance(argument, tuple) and len(argument) == 2 and argument[0] is not None:
        return argument[0], argument[1]
    what = "a tag" if operation.f == "delete-if" else "the list [tag, content]"
    raise OperationError(
        f"operation {operation.index}: the input of a {operation.f} must be {what}, not {argument!r}", operation.index
    )
