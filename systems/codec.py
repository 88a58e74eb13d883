"""Finds the handler of each message, validates its fields, and encodes it as bytes.

A message is encoded in one of two ways. If its class is *typed*, msgspec decodes it from the annotations. Otherwise, as
with a field that may hold any `Message`, it is *labelled*: each nested message carries its class name.
"""

import inspect
from annotationlib import Format, ForwardRef
from collections.abc import Callable, Iterable
from functools import cache
from typing import Any, Literal, TypeAliasType, TypeGuard, TypeVar, Union, get_args, get_origin, get_type_hints

import msgspec

from splitbrain.errors import ContractError
from splitbrain.histories.operation import Value
from splitbrain.support.lazy_names import value_of

from .node import ClientNode, Message, Node

_SCALARS = frozenset((int, float, bool, type(None), str, bytes))
_ALLOWED = "int, float, bool, None, str, bytes, tuples of these, and other messages"
_INT64_LIMIT = 1 << 63


_handlers: dict[type[Node], dict[type[Message], str]] = {}
_validated_classes: set[type[Message]] = set()


def handlers_of(node: type[Node]) -> dict[type[Message], str]:
    """Map each message class that a node handles to the name of its handler.

    Raise ContractError if an `on_…` method is not a valid handler, is a coroutine or generator, is not named after its
    annotated message class, or takes a message with a disallowed field type.
    """
    if node in _handlers:
        return _handlers[node]
    handlers: dict[type[Message], str] = {}
    for name in dir(node):
        if name.startswith("on_") or name in ("start", "role"):
            _require_plain_function(node, name)
        if not name.startswith("on_") or name.startswith("on_timer_") or _is_invoke(node, name):
            continue
        message = _handled_message_class(node, name)
        check_message(message)
        handlers[message] = name
    _handlers[node] = handlers
    return handlers


def check_message(message: type[Message]) -> None:
    """Raise ContractError, naming class and field, if a field of the message class is of a type that is not allowed."""
    if message in _validated_classes:
        return
    try:
        hints = get_type_hints(message)
    except (NameError, TypeError) as error:
        raise ContractError(f"{message.__qualname__}: cannot read its annotations: {error}") from error
    if not message.__struct_config__.frozen:
        raise ContractError(f"{message.__qualname__} is not frozen, so one node could modify another node's copy")
    _validated_classes.add(message)  # add it first, because its fields may refer to the same class
    try:
        for name in message.__struct_fields__:
            _check_annotation(hints[name], f"{message.__qualname__}.{name}")
    except ContractError:
        _validated_classes.discard(message)
        raise


def check_value(value: object, what: str) -> None:
    """Raise ContractError if the value is not a valid message field. `what` names it in the error."""
    kind = type(value)
    if kind is int:  # msgpack has both signed and unsigned 64-bit integers.
        if not -_INT64_LIMIT <= value < 2 * _INT64_LIMIT:  # type: ignore[operator]
            raise ContractError(f"{what} is {value}, which does not fit into 64 bits")
    elif kind is tuple:
        for item in value:  # type: ignore[attr-defined]
            if not isinstance(item, Message):  # This saves a call for each entry of a stored log.
                check_value(item, what)
    elif kind not in _SCALARS and not isinstance(value, Message):
        raise ContractError(f"{what} is a {kind.__qualname__}; allowed types: {_ALLOWED}")


class Codec:
    """Encodes and decodes the messages of one deployment.

    The constructor raises ContractError if two message classes have the same tag, `module.Class`.
    """

    def __init__(self, nodes: Iterable[type[Node]]) -> None:
        self._decoders: dict[str, Callable[[msgspec.Raw], Message]] = {}
        classes: dict[str, type[Message]] = {}
        for node in nodes:
            for message in handlers_of(node):
                if classes.setdefault(tag(message), message) is not message:
                    raise ContractError(f"two message classes are called {tag(message)}: rename one")
        for name, message in classes.items():
            self._decoders[name] = msgspec.msgpack.Decoder(message).decode if _is_typed(message) else _decode_labelled

    def encode(self, message: Message, path: str = "") -> bytes:
        """Encode a message as msgpack, with its tag and the path of the nested node that receives it."""
        try:
            payload = msgspec.msgpack.encode(message if _is_typed(type(message)) else _labelled(message))
        except (OverflowError, TypeError) as error:
            raise ContractError(f"{message!r} cannot be encoded: {error}") from error
        return msgspec.msgpack.encode(_Envelope(path, tag(type(message)), msgspec.Raw(payload)))

    def decode(self, data: bytes) -> tuple[str, Message]:
        """Return the path and the message. Raise ContractError for malformed data or a field of the wrong type."""
        try:
            envelope = msgspec.msgpack.decode(data, type=_Envelope)
        except msgspec.MsgspecError as error:
            raise ContractError(f"the object that was sent is not a message: {error}") from None
        try:
            return envelope.path, self._decoders[envelope.tag](envelope.payload)
        except KeyError:
            class_name = envelope.tag.rpartition(".")[2]
            raise ContractError(f"no node handles {envelope.tag}: add the method on_{class_name}") from None
        except msgspec.MsgspecError as error:
            raise ContractError(
                f"a {envelope.tag} was sent whose fields do not have their declared types: {error}"
            ) from error


def tag(message: type[Message]) -> str:
    """The name of a message class on the wire."""
    return f"{message.__module__}.{message.__qualname__}"


class _Envelope(msgspec.Struct, array_like=True):
    path: str
    tag: str
    payload: msgspec.Raw


def _require_plain_function(node: type[Node], name: str) -> None:
    """Raise ContractError if calling the method would not run it."""
    method = getattr(node, name)
    if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
        raise ContractError(
            f"{node.__qualname__}.{name} is async: use a plain `def` and continue in a later handler, or use "
            "splitbrain.service to test asyncio code"
        )
    if inspect.isgeneratorfunction(method):
        raise ContractError(
            f"{node.__qualname__}.{name} yields: a handler must run to completion, so continue in a later handler"
        )


def _is_invoke(node: type[Node], name: str) -> bool:
    return name == "on_invoke" and issubclass(node, ClientNode)


def _handled_message_class(node: type[Node], name: str) -> type[Message]:
    where = f"{node.__qualname__}.{name}"
    try:
        signature = inspect.signature(getattr(node, name), annotation_format=Format.FORWARDREF)
    except TypeError:
        raise ContractError(f"{where} is not a method: names that begin with on_ are handlers") from None
    parameters = list(signature.parameters.values())
    if len(parameters) != 4:
        raise ContractError(f"{where} must take (self, ctx, src, msg): names that begin with on_ are handlers")
    message = parameters[3].annotation
    if isinstance(message, ForwardRef):
        raise ContractError(f"{where}: cannot read its annotations: {message.__forward_arg__} is not defined")
    if isinstance(message, str):  # A postponed annotation, such as "messages.Put".
        first, *others = message.split(".")
        message = value_of(getattr(node, name).__globals__, first)
        for part in others:
            message = getattr(message, part, None)
    while isinstance(message, TypeAliasType):
        message = message.__value__
    if not _is_message(message):
        raise ContractError(f"{where}: annotate its last parameter with the message class that it takes")
    if name != f"on_{message.__name__}":
        raise ContractError(f"{where} takes a {message.__name__}: rename it to on_{message.__name__}")
    return message


def _is_message(annotation: object) -> TypeGuard[type[Message]]:
    return isinstance(annotation, type) and issubclass(annotation, Message) and annotation is not Message


def _is_polymorphic(annotation: object) -> bool:
    return annotation is Message or annotation is Value


def _is_alias(annotation: object) -> bool:
    """Return whether a `type` statement defines it. A generic one may have arguments, as in `Pair[int]`."""
    return isinstance(get_origin(annotation) or annotation, TypeAliasType)


def _nested_annotations(annotation: Any) -> Iterable[object]:
    if _is_alias(annotation):
        return (annotation.__value__, *get_args(annotation))
    return get_type_hints(annotation).values() if _is_message(annotation) else get_args(annotation)


@cache
def _is_typed(message: type[Message]) -> bool:
    """Whether the annotations alone tell how to decode the message."""
    annotations: list[object] = [message]
    for annotation in annotations:  # The list grows, until it has every nested annotation.
        annotations += [part for part in _nested_annotations(annotation) if part not in annotations]
    if any(map(_is_polymorphic, annotations)):
        return False
    try:
        msgspec.msgpack.Decoder(message)
    except TypeError, RecursionError:  # msgspec rejects unions such as `str | bytes`, and recursive aliases.
        return False
    return True


def _labelled(value: object) -> object:
    """Recursively replace each message with `{tag: fields}`, so that it can be decoded without annotations."""
    if isinstance(value, Message):
        return {tag(type(value)): _labelled(msgspec.structs.astuple(value))}
    if type(value) is tuple:
        return [_labelled(each) for each in value]
    check_value(value, "a field")
    return value


def _unlabelled(data: Any) -> Any:
    """Invert `_labelled`. Only message classes that are already imported can be constructed."""
    if type(data) is list:
        return tuple(map(_unlabelled, data))
    if type(data) is not dict:
        check_value(data, "a field")
        return data
    [(name, fields)] = data.items()
    return _class_with_tag(name)(*_unlabelled(fields))


@cache
def _class_with_tag(name: str) -> type[Message]:
    classes = [Message]
    for message_class in classes:  # The list grows, until it has all indirect subclasses.
        classes += message_class.__subclasses__()
    return {tag(message_class): message_class for message_class in classes}[name]


def _decode_labelled(payload: msgspec.Raw) -> Message:
    try:
        message = _unlabelled(msgspec.msgpack.decode(payload))
    except (KeyError, TypeError, ValueError, RecursionError) as error:
        raise msgspec.DecodeError(f"{type(error).__name__}: {error}") from None
    if not isinstance(message, Message):
        raise msgspec.DecodeError("not a message")
    return message


def _check_annotation(annotation: object, where: str, enclosing: tuple[object, ...] = ()) -> None:
    origin = get_origin(annotation)
    arguments: tuple[object, ...]
    # A recursive alias is checked once. The argument of a generic alias is checked instead of its parameter.
    is_checked = annotation in enclosing or (isinstance(annotation, TypeVar) and any(map(_is_alias, enclosing)))
    if is_checked or annotation in _SCALARS or _is_polymorphic(annotation):
        arguments = ()
    elif _is_alias(annotation):
        arguments = tuple(_nested_annotations(annotation))
    elif _is_message(annotation):
        check_message(annotation)
        arguments = ()
    elif origin is tuple:
        arguments = tuple(part for part in get_args(annotation) if part is not Ellipsis)
    elif origin is Union:
        arguments = get_args(annotation)
    elif origin is Literal:
        arguments = tuple(type(value) for value in get_args(annotation))
    else:
        type_name = getattr(annotation, "__qualname__", None) if origin is None else None
        raise ContractError(f"{where} is a {type_name or annotation}; allowed types: {_ALLOWED}")
    for argument in arguments:
        _check_annotation(argument, where, (*enclosing, annotation))
