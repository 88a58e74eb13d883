"""An object store with conditional writes. Each object has a content, and a tag that the store chooses.

| operation   | input          | answer                                                 |
| ----------- | -------------- | ------------------------------------------------------ |
| `get`       |                | [content, tag], or null if there is no object          |
| `put`       | content        | the new tag                                            |
| `delete`    |                |                                                        |
| `create`    | content        | the new tag, or false if there is an object            |
| `put-if`    | [tag, content] | the new tag, or false unless the object has that tag   |
| `delete-if` | tag            | false unless the object has that tag                   |

Tags are opaque, and a tag stands for one content of its key. So it may come again with that content, as a hash does.
Numbers may also come again after a delete, because many stores count the versions of a new object from the start.

A tag that was not recorded may be any that keeps this rule. So a state holds what is known of it so far.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace as with_hints
from functools import partial
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import AnswerError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Access, Adapted, Anomaly, Anything, Marks, Model, Step
from .object_requests import EXISTS, FUNCTIONS, Expected, Request, content_and_tag, request_of
from .operation_names import functions, inputs, outputs_of, renamed, with_values
from .step_kinds import kind
from .values import canonical, format_model_value, same

NAMES: Final = {"read": "get", "write": "put"}

LONG: Final = 50
"""With more operations on a key, evidence does not rest on the contents of numbers that may come again."""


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
    """A store in which each key holds `initial` at first, which is written as the answer of a get."""
    content, tag = content_and_tag(initial)
    first = Stored(initial is not None, content)
    return Model(
        name="objects",
        functions=FUNCTIONS,
        initial=first if tag is None else _Tags().with_tag(first, tag),
        step=step,
        is_read=lambda operation: operation.f == "get" and (operation.outcome != "ok" or operation.output is None),
        observes=lambda operation, mutator: observes(operation, mutator) or _frees_number(operation, mutator),
        marks=marks,
        blind=blind,
        among=partial(_for_evidence, initial),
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
    """The possible steps of one object of the store."""
    return _Tags().step(state, operation)


class _Tags(Struct, frozen=True):
    """Tags whose `contents` are known beforehand, so that states need not hold them; and the only tag of a content.

    Nor need they hold the content of a tag that only one operation shows or needs: nothing asks for it again.
    """

    contents: Mapping[Hashable, Hashable] = {}
    of_content: Mapping[Hashable, Value] = {}
    used_once: frozenset[Hashable] = frozenset()

    def step(self, state: Stored, operation: Operation) -> tuple[Step, ...]:
        request = request_of(operation)
        after = self._unmet(state, request.expects) if request.refused else self._met(state, request.expects)
        if after is not None and request.puts:
            tag = self.of_content.get(canonical(request.content)) if request.tag is None else request.tag
            after = Stored(True, request.content, contents=after.contents)
            after = after if tag is None else self.with_tag(after, tag)
        elif after is not None and request.deletes:
            after = Stored(contents=frozenset(pair for pair in after.contents if not _is_number(pair[0])))
        elif request.content is not None and not same(request.content, state.content):
            return ()
        return () if after is None else ((ANY, after),)

    def with_tag(self, state: Stored, tag: Value) -> Stored | None:
        """The state in which the object is known to have the tag; None if it cannot have it."""
        if state.tag is not None or not state.exists:
            return state if same(state.tag, tag) else None
        own, content = canonical(tag), canonical(state.content)
        if own in state.excluded or self.contents.get(own, content) != content:
            return None
        if own in self.contents or own in self.used_once:
            return Stored(True, state.content, tag, contents=state.contents)
        if dict(state.contents).get(own, content) != content:
            return None
        return Stored(True, state.content, tag, contents=state.contents | {(own, content)})

    def _met(self, state: Stored, expects: Expected) -> Stored | None:
        if isinstance(expects, Anything):
            return state
        if expects is None or expects == EXISTS:
            return state if state.exists == (expects is not None) else None
        return self.with_tag(state, expects)

    def _unmet(self, state: Stored, expects: Expected) -> Stored | None:
        if self._met(state, expects) is None:
            return state
        if expects is None or expects == EXISTS or state.tag is not None:
            return None
        return state._replace(excluded=state.excluded | {canonical(expects)})


def specialised(initial: Value, operations: Sequence[Operation]) -> Model:
    """The model for the operations of one key, which knows the content of each tag that they show.

    If tags and contents are one to one, the object is a register of its contents, and gets the engines for these.
    """
    plain = with_hints(object_store(initial), among=None, specialised=None)
    content, tag = content_and_tag(initial)
    first = Request(puts=initial is not None, content=content, tag=tag)
    requests = [first, *(request_of(each) for each in operations if each.outcome != "fail")]
    pairs = dict.fromkeys((canonical(each.tag), canonical(each.content)) for each in requests if each.shows_pair)
    contents = dict(reversed(pairs))
    is_certain = len(contents) == len(pairs) and all(each.tag is not None for each in requests if each.puts)
    has_numbers = any(_is_number(each.tag) or _is_number(each.expects) for each in requests)
    if not is_certain and has_numbers and any(each.deletes for each in requests):
        return plain
    is_register = _is_register(requests, contents, len(pairs))
    shown = {canonical(each.content): each.tag for each in requests if each.shows_pair and is_register}
    uses = Counter(tag for each in requests for tag in {canonical(each.tag), canonical(each.needed_tag)})
    tags = _Tags(contents, shown, frozenset(tag for tag, count in uses.items() if count == 1))
    state = Stored(first.puts, content, shown.get(canonical(content), tag) if first.puts else None)
    model = with_hints(plain, initial=state, step=tags.step, is_reset=is_reset, observes=observes)
    if is_register:
        return with_hints(model, is_read=is_read, access=partial(_access, tags, state))
    return with_hints(model, is_read=is_read) if is_certain else model


def _for_evidence(initial: Value, operations: Sequence[Operation]) -> Model:
    """The model with all hints. In a long history, one that forgets tags finds evidence among the last operations."""
    model = specialised(initial, operations)
    if model.step is step and len(operations) > LONG:
        model = with_hints(model, step=_forgetful_step, is_reset=is_reset, observes=observes)
    return with_hints(model, is_read=is_read)


def _forgetful_step(state: Stored, operation: Operation) -> tuple[Step, ...]:
    """A step that allows more than `step` does, so whatever it refutes is wrong."""
    return step(state._replace(contents=frozenset()), operation)


def _is_register(requests: Sequence[Request], contents: Mapping[Hashable, Hashable], pairs: int) -> bool:
    """Whether each content has one tag, and each request names a content or the missing object."""
    tagged = {*contents.values()}
    if not pairs == len(contents) == len(tagged):
        return False
    writes: dict[Hashable, list[Value]] = {}
    for each in requests:
        if each.puts:
            writes.setdefault(canonical(each.content), []).append(each.tag)
    if any(None in tags and len(tags) > 1 for content, tags in writes.items() if content in tagged):
        return False  # the write whose tag is not recorded may have got another one
    is_open = any(None in tags for tags in writes.values())
    for each in requests:
        if is_open and each.needed_tag is not None and canonical(each.needed_tag) not in contents:
            return False
        if each.expects == EXISTS and (each.puts or each.deletes):
            return False
    return True


def _access(tags: _Tags, initial: Stored, operation: Operation) -> Access:
    """The operation as one on a register. Its first value must be the initial state, so that has no other name."""

    def name(content: Hashable) -> Hashable:
        return canonical(initial) if initial.exists and content == canonical(initial.content) else ("content", content)

    request = request_of(operation)
    missing = "missing" if initial.exists else canonical(initial)
    writes = name(canonical(request.content)) if request.puts else missing if request.deletes else ANY
    if request.expects is ANY:
        return Access(writes=writes)
    if operation.f == "get" and request.content is not None:
        return Access(reads=name(canonical(request.content)))
    if request.expects == EXISTS:
        return Access(reads=missing) if request.refused else Access(differs=missing, writes=writes)
    tag = canonical(request.expects)
    expected = missing if tag is None else name(tags.contents[tag]) if tag in tags.contents else ("tag", tag)
    return Access(differs=expected) if request.refused else Access(reads=expected, writes=writes)


def _is_number(tag: object) -> bool:
    return type(tag) is int or (type(tag) is str and tag.isdecimal())


def is_read(operation: Operation) -> bool:
    """A get, or a refused condition. It changes no object, though it may tell more of its tag."""
    return operation.f == "get" or request_of(operation).refused


def is_reset(operation: Operation) -> bool:
    """A write that was done. Nothing before it matters, if no tag comes again with another content."""
    return operation.f in ("put", "delete") or (operation.outcome == "ok" and not is_read(operation))


def observes(operation: Operation, mutator: Operation) -> bool:
    """An operation observes the writes that can have left what it expects, and a refused one observes all."""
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
    return ("tag", canonical(request.needed_tag)), ("tag", None)  # a tag that was not recorded may be any


def _frees_number(operation: Operation, mutator: Operation) -> bool:
    """Whether a delete may have allowed the number of the operation to come again."""
    request = request_of(operation)
    return request_of(mutator).deletes and (_is_number(request.tag) or _is_number(request.expects))


def blind(operation: Operation) -> Operation | None:
    """A put or a delete that leaves the object as it was when the operation had taken effect."""
    request = request_of(operation)
    if request.puts or request.content is not None:
        return replace(operation, f="put", input=request.content, output=request.tag)
    if request.deletes or (request.expects is None and not request.refused):
        return replace(operation, f="delete", input=None, output=None)
    return None


def adapt(model: Model, history: History) -> Adapted:
    """`read` and `write` for `get` and `put`. If nothing reads or compares tags, then no answer is one.

    Raises AnswerError if `create` answers contents, as Java's `putIfAbsent` does.
    """
    history = renamed(history, NAMES)
    if functions(history) & {"put-if", "delete-if"}:
        return Adapted(model, history)
    written, found = inputs(history, {"put", "create"}) - {None}, outputs_of(history, "get") - {None}
    if found and not found & written and all(isinstance(each, tuple) for each in found):
        return Adapted(model, history)
    if previous := (outputs_of(history, "create") & written) - {False, True}:
        index = next(each.index for each in history if each.f == "create" and each.output in previous)
        raise AnswerError(f"operation {index}: a create must return a tag or a boolean, not the content", index)

    def untagged(each: Operation) -> Operation:
        if each.f != "get":
            return each if isinstance(each.output, bool) else replace(each, output=None)
        return replace(each, output=(each.output, None)) if isinstance(each.output, tuple) else each

    return Adapted(model, with_values(history, untagged))


def anomaly(initial: Value, culprit: Operation, kept: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """The anomaly of the object that the culprit found or left."""
    from .object_anomalies import named

    return named(initial, culprit, kept, operations)


def describe_state(state: Hashable) -> str:
    """The object in words."""
    assert isinstance(state, Stored)
    if not state.exists:
        return "no object"
    return (
        format_model_value(state.content)
        if state.tag is None
        else f"{format_model_value(state.content)} with the tag {format_model_value(state.tag)}"
    )
