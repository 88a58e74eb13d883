"""Names the anomalies of an object store, reusing the register's names where they apply.

A *tag* identifies an object's content, like an ETag. A `Request` is a parsed operation: it `expects` a tag, None (no
object), EXISTS (any tag) or ANY (no condition), and is `refused` if the store reported that condition as unmet. The
*culprit* is the operation that made the history non-linearizable.
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from . import registers
from .model import ANY, Anomaly, unnamed
from .object_requests import EXISTS, Request, request_of
from .values import canonical, same

_TWO_WRITES: Final = "two writes on one condition"


def name_anomaly(
    initial: Value, culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]
) -> Anomaly:
    """Return the anomaly's name and the operations that explain it. `initial` is the initial content."""
    own = request_of(culprit)
    completed = [(operation, request_of(operation)) for operation in operations if operation.outcome == "ok"]
    tagged = [(each, request) for each, request in completed if request.has_tag_and_content]
    if own.refused:
        return "refused without cause", ()
    # After a delete, a store may reuse a numeric tag.
    if own.has_tag_and_content and not any(request.deletes for _, request in completed):
        for other, request in tagged:
            if same(request.tag, own.tag) and not same(request.content, own.content):
                return "one tag for two contents", (other,)
    if any(
        _is_rival(own, request_of(each))
        for each in counterexample
        if each.index != culprit.index and each.outcome == "ok"
    ):
        return _TWO_WRITES, ()
    contents = {canonical(request.tag): request.content for _, request in tagged}
    if own.needed_tag is not None and canonical(own.needed_tag) not in contents:
        return unnamed(culprit, counterexample, operations)
    name, explaining = registers.anomaly(
        canonical(initial),
        _as_register_operation(culprit, contents),
        [_as_register_operation(each, contents) for each in counterexample if not request_of(each).refused],
        [_as_register_operation(operation, contents) for operation in operations],
    )
    indexes = {operation.index for operation in explaining}
    name = _TWO_WRITES if name == registers.CONFLICTING_CAS else name
    return name, tuple(operation for operation in operations if operation.index in indexes)


def _is_rival(one: Request, other: Request) -> bool:
    """Whether both changed the object, on the same condition."""
    are_changes = all(each.puts or each.deletes for each in (one, other))
    return are_changes and one.expects not in (ANY, EXISTS) and same(one.expects, other.expects)


def _as_register_operation(operation: Operation, contents: Mapping[Hashable, Value]) -> Operation:
    """Convert the operation to one on a register that holds the content. A rejected request becomes a failure."""
    # Without its output, a rejected write is parsed with the content that it tried to store.
    request = request_of(replace(operation, output=None) if operation.f != "get" else operation)
    outcome = "fail" if request_of(operation).refused else operation.outcome
    expected = contents.get(canonical(request.needed_tag))
    if operation.f == "get":
        content = expected if request.content is None else request.content
        is_known = content is not None or request.expects is None
        return replace(operation, f="read", output=content, outcome=outcome if is_known else "info")
    if request.expects is None or expected is not None:
        return replace(operation, f="cas", input=(expected, request.content), output=True, outcome=outcome)
    return replace(operation, f="write", input=request.content, output=None, outcome=outcome)
