"""An object store with conditional writes. Each object has content, and a tag that the store chooses.

| operation   | input          | result                                               |
| ----------- | -------------- | ---------------------------------------------------- |
| `get`       |                | [content, tag], or null if there is no object        |
| `put`       | content        | the new tag                                          |
| `delete`    |                |                                                      |
| `create`    | content        | the new tag, or false if there is an object          |
| `put-if`    | [tag, content] | the new tag, or false unless the object has that tag |
| `delete-if` | tag            | false unless the object has that tag                 |

Tags are opaque. Within a key, a tag identifies one content, and may recur with that content, as a hash does. Numeric
tags may also be reused after a delete, because many stores restart their version counter.

An unrecorded tag may have any value that follows these rules, so the state tracks the constraints on it. For example,
after a put that timed out but took effect, a rejected `put-if ["a", 5]` excludes the tag "a" until the next write.

`step` defines the model. Most other functions are `Model` hints, which speed up checks and shrink counterexamples.

`request_of` parses an operation. A request `expects` a tag, None (no object), EXISTS (any tag) or ANY (no condition),
and is `refused` if the store reported that condition as unmet. `needed_tag` is the tag that it must have found.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace as with_hints
from functools import partial
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import InvalidResponseError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Access, Adapted, Anomaly, Marks, Model, Step
from .object_requests import EXISTS, FUNCTIONS, Expected, Request, content_and_tag, request_of
from .operation_names import functions, inputs, outputs_of, renamed, with_values
from .step_kinds import kind
from .values import canonical, format_model_value, same
lazy from .object_anomalies import name_anomaly

NAMES: Final = {"read": "get", "write": "put"}

MAX_EXACT_OPERATIONS: Final = 50
"""Above this many operations on a key, counterexamples ignore the earlier contents of reusable numeric tags."""


class Stored(NamedTuple):
    """The state of one key. While its `tag` is None, `excluded` has the tags that it is known not to be.

    `contents` pairs each tag so far with its content. All sets hold `canonical` forms.
    """

    exists: bool = False
    content: Value = None
    tag: Value = None
    excluded: frozenset[Hashable] = frozenset()
    contents: frozenset[tuple[Hashable, Hashable]] = frozenset()


def object_store(initial: Value = None) -> Model:
    """Return the model of an object store. `initial` is each key's initial value, in the format of a get result."""
    content, tag = content_and_tag(initial)
    initial_state = Stored(initial is not None, content)
    return Model(
        name="objects",
        functions=FUNCTIONS,
        initial=initial_state if tag is None else _Tags().with_tag(initial_state, tag),
        step=step,
        # A get that returns a tag can change the state, by revealing an unrecorded tag.
        is_read=lambda operation: operation.f == "get" and (operation.outcome != "ok" or operation.output is None),
        observes=lambda operation, mutator: observes(operation, mutator) or _frees_number(operation, mutator),
        marks=marks,
        blind=blind,
        among=partial(_for_counterexamples, initial),
        specialised=partial(specialised, initial),
        beside=lambda operation: canonical(operation.output) if operation.outcome == "ok" else ANY,
        adapt=adapt,
        others=frozenset(NAMES),
        summary="get → [content, tag]; put, create, put-if [tag, content] → the new tag, or false; delete-if tag",
        anomaly=partial(anomaly, content),
        describe_state=describe_state,
    )


@kind("objects")
def step(state: Stored, operation: Operation) -> tuple[Step, ...]:
    return _Tags().step(state, operation)


class _Tags(Struct, frozen=True):
    """Precomputed facts about a key's tags, which keep states small.

    Attributes:
        contents: The content of each known tag. States need not store these pairs.
        tag_by_content: The tag of each content, if they correspond one to one.
        used_once: The tags that only one operation uses. Their contents are never needed again.
    """

    contents: Mapping[Hashable, Hashable] = {}
    tag_by_content: Mapping[Hashable, Value] = {}
    used_once: frozenset[Hashable] = frozenset()

    def step(self, state: Stored, operation: Operation) -> tuple[Step, ...]:
        request = request_of(operation)
        after = (
            self._assume_unmet(state, request.expects) if request.refused else self._assume_met(state, request.expects)
        )
        # `after` is None if the state contradicts the condition's result. Otherwise apply the put, delete or get.
        if after is not None and request.puts:
            tag = self.tag_by_content.get(canonical(request.content)) if request.tag is None else request.tag
            after = Stored(True, request.content, contents=after.contents)
            after = after if tag is None else self.with_tag(after, tag)
        elif after is not None and request.deletes:
            after = Stored(contents=frozenset(pair for pair in after.contents if not _is_number(pair[0])))
        elif request.content is not None and not same(request.content, state.content):
            return ()
        return () if after is None else ((ANY, after),)

    def with_tag(self, state: Stored, tag: Value) -> Stored | None:
        """Return the state constrained to have `tag`, or None if that is impossible."""
        if state.tag is not None or not state.exists:
            return state if same(state.tag, tag) else None
        # The tag is still unknown. It can be `tag` unless that is excluded or belongs to other content.
        tag_id, content = canonical(tag), canonical(state.content)
        if tag_id in state.excluded or self.contents.get(tag_id, content) != content:
            return None
        if tag_id in self.contents or tag_id in self.used_once:
            return Stored(True, state.content, tag, contents=state.contents)
        if dict(state.contents).get(tag_id, content) != content:
            return None
        return Stored(True, state.content, tag, contents=state.contents | {(tag_id, content)})

    def _assume_met(self, state: Stored, expects: Expected) -> Stored | None:
        """Return the state constrained to meet the condition, or None if it cannot."""
        if expects is ANY:
            return state
        if expects is None or expects == EXISTS:
            return state if state.exists == (expects is not None) else None
        return self.with_tag(state, expects)

    def _assume_unmet(self, state: Stored, expects: Expected) -> Stored | None:
        """Return the state constrained to fail the condition, or None if it must meet it."""
        if self._assume_met(state, expects) is None:
            return state
        if expects is None or expects == EXISTS or state.tag is not None:
            return None
        return state._replace(excluded=state.excluded | {canonical(expects)})


def specialised(initial: Value, operations: Sequence[Operation]) -> Model:
    """Return a model for one key's operations, with the content of each recorded tag precomputed.

    If tags and contents correspond one to one, the model has `access`, so that the register engines can check it.
    """
    plain = with_hints(object_store(initial), among=None, specialised=None)
    content, tag = content_and_tag(initial)
    initial_put = Request(puts=initial is not None, content=content, tag=tag)
    requests = [initial_put, *(request_of(operation) for operation in operations if operation.outcome != "fail")]
    pairs = dict.fromkeys(
        (canonical(each.tag), canonical(each.content)) for each in requests if each.has_tag_and_content
    )
    contents = dict(reversed(pairs))
    # Certain: each tag has one content, and each write recorded its tag.
    is_certain = len(contents) == len(pairs) and all(request.tag is not None for request in requests if request.puts)
    has_numbers = any(_is_number(request.tag) or _is_number(request.expects) for request in requests)
    # A number may have been reused after a delete, so its content cannot be precomputed.
    if not is_certain and has_numbers and any(request.deletes for request in requests):
        return plain

    is_register = _is_register(requests, contents, len(pairs))
    tag_by_content = {
        canonical(each.content): each.tag for each in requests if each.has_tag_and_content and is_register
    }
    uses = Counter(tag for request in requests for tag in {canonical(request.tag), canonical(request.needed_tag)})
    tags = _Tags(contents, tag_by_content, frozenset(tag for tag, count in uses.items() if count == 1))
    state = Stored(initial_put.puts, content, tag_by_content.get(canonical(content), tag) if initial_put.puts else None)
    model = with_hints(plain, initial=state, step=tags.step, is_reset=is_reset, observes=observes)
    if is_register:
        return with_hints(model, is_read=is_read, access=partial(_access, tags, state))
    return with_hints(model, is_read=is_read) if is_certain else model


def _for_counterexamples(initial: Value, operations: Sequence[Operation]) -> Model:
    """Return the model for finding counterexamples. In a long history it may forget old tags, to keep them local."""
    model = specialised(initial, operations)
    # The step is still the plain one if `specialised` could not precompute the contents.
    if model.step is step and len(operations) > MAX_EXACT_OPERATIONS:
        model = with_hints(model, step=_forgetful_step, is_reset=is_reset, observes=observes)
    return with_hints(model, is_read=is_read)


def _forgetful_step(state: Stored, operation: Operation) -> tuple[Step, ...]:
    """Like `step`, but forget earlier tags. This is more permissive, so any violation that it finds is real."""
    return step(state._replace(contents=frozenset()), operation)


def _is_register(requests: Sequence[Request], contents: Mapping[Hashable, Hashable], pair_count: int) -> bool:
    """Return whether tags can be replaced by contents, which makes `put-if` a compare-and-set on a register.

    `contents` maps tags to contents, and `pair_count` is the number of distinct recorded (tag, content) pairs.
    """
    tagged_contents = {*contents.values()}
    if not pair_count == len(contents) == len(tagged_contents):
        return False
    tags_by_content: dict[Hashable, list[Value]] = {}
    for request in requests:
        if request.puts:
            tags_by_content.setdefault(canonical(request.content), []).append(request.tag)
    if any(None in tags and len(tags) > 1 for content, tags in tags_by_content.items() if content in tagged_contents):
        return False  # The write without a recorded tag may have received a different one.
    has_untagged_write = any(None in tags for tags in tags_by_content.values())
    for request in requests:
        # An unknown tag could belong to any write whose tag was not recorded.
        if has_untagged_write and request.needed_tag is not None and canonical(request.needed_tag) not in contents:
            return False
        if request.expects == EXISTS and (request.puts or request.deletes):
            return False
    return True


def _access(tags: _Tags, initial: Stored, operation: Operation) -> Access:
    """Describe the operation as a register access. The register's initial value must be the initial state itself."""

    def name(content: Hashable) -> Hashable:
        return canonical(initial) if initial.exists and content == canonical(initial.content) else ("content", content)

    request = request_of(operation)
    missing = "missing" if initial.exists else canonical(initial)
    if request.puts:
        writes = name(canonical(request.content))
    else:
        writes = missing if request.deletes else ANY
    if request.expects is ANY:
        return Access(writes=writes)
    if operation.f == "get" and request.content is not None:
        return Access(reads=name(canonical(request.content)))
    if request.expects == EXISTS:
        return Access(reads=missing) if request.refused else Access(differs=missing, writes=writes)
    tag = canonical(request.expects)
    if tag is None:
        expected = missing
    else:
        expected = name(tags.contents[tag]) if tag in tags.contents else ("tag", tag)
    return Access(differs=expected) if request.refused else Access(reads=expected, writes=writes)


def _is_number(tag: object) -> bool:
    return type(tag) is int or (type(tag) is str and tag.isdecimal())


def is_read(operation: Operation) -> bool:
    """Return whether this is a get or a rejected request. These change no object, but may constrain its tag."""
    return operation.f == "get" or request_of(operation).refused


def is_reset(operation: Operation) -> bool:
    """Return whether the operation replaces the object. This is a reset only if no tag is reused for other content."""
    return operation.f in ("put", "delete") or (operation.outcome == "ok" and not is_read(operation))


def observes(operation: Operation, mutator: Operation) -> bool:
    """An operation observes the writes that could satisfy its condition. A rejected one observes all writes."""
    request, change = request_of(operation), request_of(mutator)
    if request.refused:
        return change.puts or change.deletes
    if change.deletes:
        return request.expects is None
    if not change.puts or request.expects is None or request.expects is ANY:
        return False
    if operation.f == "get" and request.content is not None:
        return same(request.content, change.content)
    return request.needed_tag is None or change.tag is None or same(request.needed_tag, change.tag)


def marks(operation: Operation) -> Marks:
    """The index for `observes` and `_frees_number`."""
    request = request_of(operation)
    # An operation can observe a write only if it needs one of the marks that the write leaves.
    leaves: tuple[Hashable, ...] = ("change", "missing") if request.deletes else ()
    if request.puts:
        leaves = ("change", "object", ("content", canonical(request.content)), ("tag", canonical(request.tag)))
    freed = ("missing",) if _is_number(request.tag) or _is_number(request.expects) else ()
    return Marks(leaves, (*_needed_marks(operation.f, request), *freed))


def _needed_marks(f: str, request: Request) -> tuple[Hashable, ...]:
    if request.refused:
        return ("change",)
    if request.expects is None:
        return ("missing",)
    if request.expects is ANY:
        return ()
    if f == "get" and request.content is not None:
        return (("content", canonical(request.content)),)
    if request.needed_tag is None:
        return ("object",)
    return ("tag", canonical(request.needed_tag)), ("tag", None)  # An unrecorded tag could be the needed one.


def _frees_number(operation: Operation, mutator: Operation) -> bool:
    """Return whether `mutator` is a delete that may have allowed the operation's numeric tag to be reused."""
    request = request_of(operation)
    return request_of(mutator).deletes and (_is_number(request.tag) or _is_number(request.expects))


def blind(operation: Operation) -> Operation | None:
    """Return an unconditional put or delete that produces the same object as the operation, if that is known."""
    request = request_of(operation)
    if request.puts or request.content is not None:
        return replace(operation, f="put", input=request.content, output=request.tag)
    if request.deletes or (request.expects is None and not request.refused):
        return replace(operation, f="delete", input=None, output=None)
    return None


def adapt(model: Model, history: History) -> Adapted:
    """Rename `read` and `write` to `get` and `put`. If no operation reads or compares tags, treat no result as a tag.

    Raise InvalidResponseError if `create` returns content, as Java's `putIfAbsent` does.
    """
    history = renamed(history, NAMES)
    if functions(history) & {"put-if", "delete-if"}:
        return Adapted(model, history)
    written = inputs(history, {"put", "create"}) - {None}
    outputs = outputs_of(history, "get") - {None}
    # Lists that no operation wrote are [content, tag] pairs.
    if outputs and not outputs & written and all(isinstance(output, tuple) for output in outputs):
        return Adapted(model, history)
    if previous := (outputs_of(history, "create") & written) - {False, True}:
        index = next(each.index for each in history if each.f == "create" and each.output in previous)
        raise InvalidResponseError(
            f"operation {index}: a create must return a tag or a boolean, not the content", index
        )

    def untagged(operation: Operation) -> Operation:
        if operation.f != "get":
            return operation if isinstance(operation.output, bool) else replace(operation, output=None)
        return replace(operation, output=(operation.output, None)) if isinstance(operation.output, tuple) else operation

    return Adapted(model, with_values(history, untagged))


def anomaly(
    initial: Value, culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]
) -> Anomaly:
    return name_anomaly(initial, culprit, counterexample, operations)


def describe_state(state: Hashable) -> str:
    assert isinstance(state, Stored)
    if not state.exists:
        return "no object"
    content = format_model_value(state.content)
    return content if state.tag is None else f"{content} with the tag {format_model_value(state.tag)}"
