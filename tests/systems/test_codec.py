"""Messages to bytes and back."""

import pickle
from typing import Literal

import pytest

import splitbrain
from splitbrain.errors import ContractError
from splitbrain.systems.codec import Codec, check_message, handlers_of, tag
from splitbrain.systems.node import ClientNode, Context, Message, Node


class Entry(Message, frozen=True):
    key: str
    value: int | None = None


class Batch(Message, frozen=True):
    entries: tuple[Entry, ...]
    last: Entry | None = None
    mode: Literal["fast", "slow"] = "fast"
    data: bytes = b""
    rate: float = 0.5


class Tree(Message, frozen=True):
    left: Tree | None = None
    right: Tree | None = None


class Base(Node):
    def on_Entry(self, ctx: Context, src: str, msg: Entry) -> None: ...


class Server(Base):
    def on_Batch(self, ctx: Context, src: str, msg: Batch) -> None: ...

    def on_timer_tick(self, ctx: Context) -> None: ...


class Dotted(Node):
    def on_Tree(self, ctx: Context, src: str, msg: Forest.Tree) -> None: ...  # type: ignore[valid-type]


class Forest:
    Tree = Tree


class Client(ClientNode):
    pass


def test_handlers_are_found_by_annotation_also_inherited_ones() -> None:
    assert handlers_of(Server) == {Batch: "on_Batch", Entry: "on_Entry"}
    assert handlers_of(Dotted) == {Tree: "on_Tree"}
    assert handlers_of(Client) == {}


@pytest.mark.parametrize(
    "message",
    [
        Entry("k"),
        Entry("k", -(1 << 63)),
        Batch((Entry("a", 1), Entry("b")), last=Entry("c", 2), mode="slow", data=b"\x00\xff", rate=1.5),
    ],
)
def test_messages_round_trip(message: Message) -> None:
    codec = Codec([Server])
    data = codec.encode(message, "inner")
    assert tag(type(message)).encode() in data
    assert codec.decode(data) == ("inner", message)


type Number = int
type Pair[T] = tuple[T, T]
type Nested = int | tuple[Nested, ...]


class PlainAliases(Message, frozen=True):
    number: Number
    entries: Pair[Entry]


class RecursiveAlias(Message, frozen=True):
    nested: Nested


type Handled = PlainAliases


class UsesAliases(Node):
    def on_PlainAliases(self, ctx: OnlyForTypeCheckers, src: str, msg: Handled) -> None: ...  # noqa: F821

    def on_RecursiveAlias(self, ctx: Context, src: str, msg: RecursiveAlias) -> None: ...


@pytest.mark.parametrize("message", [PlainAliases(1, (Entry("a"), Entry("b"))), RecursiveAlias((1, (2, (3,))))])
def test_fields_and_handlers_may_use_type_aliases(message: Message) -> None:
    codec = Codec([UsesAliases])
    assert codec.decode(codec.encode(message)) == ("", message)


def test_the_argument_of_a_generic_alias_must_be_immutable() -> None:
    class Lists(Message, frozen=True):
        pair: Pair[list[int]]

    with pytest.raises(ContractError, match=r"Lists\.pair is a list"):
        check_message(Lists)


class Unions(Message, frozen=True):
    text: str | bytes
    items: Entry | tuple[int, ...] | tuple[str, ...]


class UnionServer(Node):
    def on_Unions(self, ctx: Context, src: str, msg: Unions) -> None: ...


@pytest.mark.parametrize("message", [Unions("a", (1, 2)), Unions(b"a", ("Entry", "k")), Unions("", Entry("k"))])
def test_unions_of_similar_types_round_trip(message: Unions) -> None:
    codec = Codec([UnionServer])
    assert codec.decode(codec.encode(message)) == ("", message)


def test_a_message_that_nobody_handles_cannot_be_decoded() -> None:
    codec = Codec([Base])
    with pytest.raises(ContractError, match=r"no node handles .*\.Batch: add the method on_Batch$"):
        codec.decode(codec.encode(Batch(())))


@pytest.mark.parametrize("data", [b"", b"\xff", b"\x93\x01\x02\x03", pickle.dumps(("", "Batch", b""))])
def test_a_non_message_gets_a_one_line_error(data: bytes) -> None:
    with pytest.raises(ContractError, match=r"^the object that was sent is not a message: .+$"):
        Codec([Base]).decode(data)


class Logged(Message):
    command: Message | None
    value: splitbrain.Value = None


class Logs(Message):
    entries: tuple[Logged, ...]


def test_a_field_may_hold_any_message_or_value() -> None:
    class Replica(Node):
        def on_Logs(self, ctx: Context, src: str, msg: Logs) -> None: ...

    codec = Codec([Replica])
    message = Logs((Logged(Batch((Entry("a"),)), ("Entry", "a", (1.5, None))), Logged(None)))
    assert codec.decode(codec.encode(message)) == ("", message)
    with pytest.raises(ContractError, match="a field is a list"):
        codec.encode(Logs((Logged(None, [1]),)))  # type: ignore[arg-type]
    with pytest.raises(ContractError, match="declared types"):
        codec.decode(codec.encode(message).replace(b".Batch", b".Botch"))


def test_messages_may_nest_themselves() -> None:
    check_message(Tree)


def test_two_classes_of_one_name_are_refused() -> None:
    def make() -> type[Node]:
        class Same(Message, frozen=True):
            n: int

        class Holder(Node):
            def on_Same(self, ctx: Context, src: str, msg: Same) -> None: ...

        return Holder

    with pytest.raises(ContractError, match=r"two message classes are called .*Same: rename one"):
        Codec([make(), make()])
