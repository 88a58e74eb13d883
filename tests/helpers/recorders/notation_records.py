"""One recorder's way to write operations down: what fields are called, what is inside of what, how it says things."""

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from random import Random
from typing import Any, Final

from oracles.object_histories import Call, Options

from recorders import notation_words as words

type Record = dict[str, Any]

UNITS: Final = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9}
EPOCH: Final = 1_775_721_600 * 10**9
"""When histories begin whose times are since 1970."""
STYLES: Final[Mapping[str, Callable[[list[str]], str]]] = {
    "snake": "_".join,
    "camel": lambda parts: parts[0] + "".join(map(str.capitalize, parts[1:])),
    "pascal": lambda parts: "".join(map(str.capitalize, parts)),
    "kebab": "-".join,
}
READS: Final = ("read", "get", "dequeue")
GRANTED: Final = ("acquire", "release", "transfer", "cas")
"""Operations that are told whether they were done."""


class Drawing:
    """Draws one element of a notation after the other, and remembers them."""

    def __init__(self, random: Random, held_back: bool) -> None:
        self.random = random
        self.held_back = held_back
        self.elements: list[str] = []

    def pick[T](self, element: str, options: Sequence[T], rare: int = 2) -> T:
        """One of the options; the first ones more often, the more so the greater `rare` is."""
        number = len(options)
        for _ in range(rare):
            number = self.random.randint(1, number)
        chosen = options[self.random.randrange(number)]
        self.elements.append(f"{element}={chosen}")
        return chosen

    def word[T](self, element: str, usual: Sequence[T], held_back: Sequence[T]) -> T:
        """A usual word, or now and then one that is held back, where these are asked for."""
        return self.pick(element, held_back if self.held_back and self.random.random() < 0.1 else usual)

    def chance(self, element: str, probability: float) -> bool:
        """Whether it is so."""
        if self.random.random() >= probability:
            return False
        self.elements.append(element)
        return True


class Notation:
    """How a recorder writes down histories of the object of that name."""

    def __init__(self, drawing: Drawing, name: str) -> None:
        self.drawing, self.name = drawing, name
        self.taken: set[str] = set()
        drawing.elements.append(f"model={name}")
        self.style = STYLES[drawing.pick("style", list(STYLES))]
        self.events = drawing.chance("two records for each operation", 0.3)
        self.one_value = drawing.chance("one field for what is written and read", 0.3)
        self._draw_fields()
        self._draw_outcomes()
        self._draw_times()
        self.nothing = drawing.word("nothing", words.NOTHING, words.HELD_NOTHING)
        self.omits = drawing.chance("fields without a value are left out", 0.25)
        self.acknowledgement: str | bool | None = None
        if not self.one_value and drawing.chance("writes are acknowledged", 0.3):
            self.acknowledgement = drawing.word("acknowledgement", words.ACKNOWLEDGEMENTS, words.HELD_ACKNOWLEDGEMENTS)
        self.functions: dict[str, str] = {}
        self.extras = drawing.random.sample(sorted(EXTRAS), drawing.random.choice((0, 0, 1, 2, 3)))
        drawing.elements += [f"extra={extra}" for extra in self.extras]

    def _draw_fields(self) -> None:
        drawing = self.drawing
        self.client, self.f, self.key = (self._field(each) for each in ("client", "f", "key"))
        value = self._field("value") if self.one_value else ""
        self.input, self.answer = value or self._field("input"), value or self._field("answer")
        self.nesting = drawing.pick("shape", ("flat", "flat", "request and response", "arguments inside"))
        self.request = "" if self.nesting == "flat" else self._field("request")
        self.response = self._field("response") if self.nesting == "request and response" else ""
        self.parts: Sequence[str] = ()
        parts = {"cas-register": ("expected", "new"), "bank": ("source", "target", "amount")}.get(self.name)
        if parts:
            self.several = drawing.pick("several inputs", ("a list", "fields", "an object"))
            self.parts = [] if self.several == "a list" else [self._field(part) for part in parts]

    def _field(self, meaning: str, suffix: str = "") -> str:
        """A name for the field that no other one has."""
        while True:
            usual = words.FIELDS[meaning]
            name = self.drawing.word(meaning, usual, words.HELD_FIELDS.get(meaning, usual))
            if name not in self.taken:
                return self._named(name, suffix)
            self.drawing.elements.pop()
            if self.taken.issuperset(usual):
                return self._named(f"{name}_{meaning}", suffix)

    def _named(self, name: str, suffix: str = "") -> str:
        self.taken.add(name)
        return self.style([*name.split("_"), *([suffix] if suffix else [])])

    def _draw_outcomes(self) -> None:
        drawing = self.drawing
        ways = ["a word", "none", "a word for each kind", "a code of HTTP", "an error"]
        may_refuse = self.name in ("cas-register", "lock", "bank")
        if not may_refuse:  # to which false is an answer
            ways.append("true or false")
        self.phases = drawing.word("events", words.PHASES, words.HELD_PHASES) if self.events else ("", "")
        self.phase = self._field("phase") if self.events else ""
        if self.events and not self.phases[1]:
            ways = ["a word"]
        elif self.one_value and may_refuse:
            ways.remove("none")
        self.ending = drawing.pick("outcome", ways)
        self.outcome = ""
        if self.events and not self.phases[1]:
            self.outcome = self.phase
        elif self.ending != "none":
            self.outcome = self._field("error" if self.ending == "an error" else "outcome")
        self.endings: dict[str, Any] = {}
        if self.ending == "a code of HTTP":
            self.endings = {"ok": 200, "fail": 409, "info": 504, "read": 200, "nothing": 404, "changed": 201}
        elif self.ending == "true or false":
            self.endings = {"ok": True, "fail": False, "info": False}
        elif self.ending != "none":
            kinds = [*words.OUTCOMES] if self.ending == "a word for each kind" else ["ok", "fail", "info"]
            for kind in kinds:
                self.endings[kind] = drawing.word(f"outcome {kind}", words.OUTCOMES[kind], words.HELD_OUTCOMES[kind])
        if self.ending == "an error":
            self.endings["ok"] = None

    def _draw_times(self) -> None:
        drawing, random = self.drawing, self.drawing.random
        self.clock = drawing.pick("clock", ("ns", "s", "date", "ms", "us", "order"))
        self.tick = {"ns": 100_000, "us": 1000, "date": 1000}.get(self.clock, 10**6) * random.choice((1, 3, 17))
        since_1970 = self.clock == "date" or drawing.chance("times since 1970", 0.5)
        self.begin = EPOCH if since_1970 else random.choice((0, 10**12))
        self.date = drawing.pick("date", ("Z", "+00:00", "", "space")) if self.clock == "date" else ""
        suffix = self.clock if self.clock in UNITS else ""
        if (self.clock in ("ns", "s") or since_1970) and random.random() < 0.6:
            suffix = ""  # for integers are nanoseconds, fractions seconds, and others known by their size
        self.duration, self.unit = "", 1
        if self.events:
            self.called = self.returned = self._field("time", suffix) if random.random() < 0.9 else ""
            return
        self.called, self.returned = (
            self._named(each, suffix) for each in drawing.word("times", words.TIMES, words.HELD_TIMES)
        )
        if self.clock != "order" and drawing.chance("a duration and no end", 0.25):
            name = drawing.pick("unit of the duration", ("ms", "us", "ns", "s"))
            self.duration, self.unit = self._field("duration", name), UNITS[name]

    def options(self) -> Options:
        """What a history must be like if this notation is to lose nothing of it."""
        random = self.drawing.random
        values: list[Any] = random.sample(range(1, 99), 24)
        if self.name in ("register", "kv", "set", "cas-register") and random.random() < 0.3:
            self.drawing.elements.append("values are texts")
            values = [f"v{value}" for value in values]
        keys: Sequence[str | int | None] = random.choice(((None,), ("x", "y"), (1, 2), ("k1", "k2", "k3")))
        return Options(
            values=values,
            keys=(None,) if self.name == "bank" else keys,
            unknown=random.choice((0, 0, 0.1)),
            tells_sum=not self.one_value and self.acknowledgement is None and random.random() < 0.4,
            refuses=self.one_value or (self.ending != "none" and random.random() < 0.5),
            amounts=random.random() < 0.5,
        )

    def records(self, calls: Sequence[Call]) -> list[Record]:
        """The history as this recorder writes it, in the order of time."""
        keyed = any(call.key is not None for call in calls)
        timed: list[tuple[int, Record]] = []
        for number, call in enumerate(calls):
            who: Record = {self.client: call.client}
            what = {self.f: self._function(call.f)} | ({self.key: call.key} if keyed else {})
            if self.nesting != "request and response":
                who[self.f] = what.pop(self.f)
            asked, answered = what | self._asked(call), self._answered(call)
            asked = {self.request: asked} if self.request and asked else asked
            answered = {self.response: answered} if self.response and answered else answered
            extras = {self.style(extra.split("_")): EXTRAS[extra](self, number, call) for extra in self.extras}
            if not self.events:
                timed.append((call.returned, extras | who | asked | answered | self._times(call)))
                continue
            opened, closed = self.phases
            timed.append((call.called, extras | who | {self.phase: opened} | asked | self._time(call.called)))
            if self.outcome or call.outcome != "info":
                end = extras | who | ({self.phase: closed} if closed else {}) | answered | self._time(call.returned)
                timed.append((call.returned, end))
        return [record for _, record in sorted(timed, key=lambda each: each[0])]

    def _function(self, f: str) -> str:
        """What the operation is called: each another name."""
        if f not in self.functions:
            meaning = "plus" if f == "add" and self.name == "counter" else f
            name = self.drawing.word(f, words.FUNCTIONS[meaning], words.HELD_FUNCTIONS[meaning])
            while name in self.functions.values():
                self.drawing.elements.pop()
                name = self.drawing.word(f, words.FUNCTIONS[meaning], words.HELD_FUNCTIONS[meaning])
            self.functions[f] = name
        return self.functions[f]

    def _said(self, value: Any) -> Any:
        return value if value is not None or self.nothing == "null" else self.nothing

    def _field_of(self, name: str, value: Any) -> Record:
        return {} if value is None and self.omits else {name: self._said(value)}

    def _asked(self, call: Call) -> Record:
        """What was asked, beside operation and key."""
        if isinstance(call.input, tuple):
            if not self.parts:
                return {self.input: list(call.input)}
            parts = dict(zip(self.parts, call.input, strict=True))
            return parts if self.several == "fields" else {self.input: parts}
        if self.one_value and not self.events and call.f in READS:
            return {}
        return self._field_of(self.input, call.input)

    def _answered(self, call: Call) -> Record:
        """What came back, and how it ended."""
        ended = {self.outcome: self._ending(call)} if self.outcome else {}
        if call.f in READS:
            return self._field_of(self.answer, call.answer) | ended
        if self.one_value:
            return (self._asked(call) if self.events else {}) | ended
        answer = call.answer
        if call.f in GRANTED and call.outcome == "ok" and self.outcome and call.f != "cas":
            answer = None
        if call.outcome == "fail" and not self.outcome:
            answer = False
        if answer is None and call.outcome == "ok":
            answer = self.acknowledgement
        return self._field_of(self.answer, answer) | ended

    def _ending(self, call: Call) -> Any:
        """The word, code or error that says how the operation ended."""
        kind = call.outcome
        if kind == "ok" and "changed" in self.endings:
            if call.f in ("read", "get"):
                kind = "nothing" if call.answer is None else "read"
            elif call.f in ("write", "put"):
                kind = "changed"
        return self._said(self.endings[kind])

    def _when(self, moment: int) -> Any:
        """A moment as the recorder's clock shows it."""
        if self.clock == "order":
            return moment
        time = self.begin + moment * self.tick
        if self.clock == "date":
            written = datetime.fromtimestamp(time / 10**9, UTC).replace(tzinfo=None).isoformat(timespec="microseconds")
            return written.replace("T", " ") if self.date == "space" else written + self.date
        return time / 10**9 if self.clock == "s" else time // UNITS[self.clock]

    def _time(self, moment: int) -> Record:
        return {self.called: self._when(moment)} if self.called else {}

    def _times(self, call: Call) -> Record:
        """When it was called and answered; where nothing else says so, no answer is no time."""
        begin = {self.called: self._when(call.called)}
        unanswered = call.outcome == "info" and not self.outcome
        if self.duration:
            lasted = round((call.returned - call.called) * self.tick / self.unit, 9)
            return begin | {self.duration: None if unanswered else int(lasted) if lasted == int(lasted) else lasted}
        return begin | {self.returned: None if unanswered else self._when(call.returned)}


type Extra = Callable[[Notation, int, Call], Any]

EXTRAS: Final[Mapping[str, Extra]] = {
    "req_id": lambda _notation, number, _call: 9000 + number,
    "trace_id": lambda _notation, number, _call: f"{number * 7919 + 0x5EED:08x}",
    "host": lambda _notation, _number, call: f"host-{call.client}",
    "region": lambda _notation, _number, _call: "eu-1",
    "shard": lambda _notation, _number, call: f"shard-{call.key}",
    "attempt": lambda _notation, _number, _call: 1,
    "retries": lambda _notation, _number, _call: 0,
    "level": lambda _notation, _number, _call: "INFO",
    "pid": lambda _notation, _number, _call: 4711,
    "fault": lambda _notation, number, _call: ("none", "partition", "kill")[number // 4 % 3],
    "test_phase": lambda _notation, number, _call: ("steady", "recovery")[number // 5 % 2],
    "bytes": lambda _notation, number, _call: 40 + number * 13 % 7,
    "ttl": lambda _notation, _number, _call: 60,
    "iteration": lambda _notation, number, _call: number,
    "schema": lambda _notation, _number, _call: 3,
    "latency_us": lambda notation, _number, call: (call.returned - call.called) * notation.tick // 1000,
    "leader": lambda _notation, number, _call: f"n{1 + number // 6 % 3}",
    "term": lambda _notation, number, _call: 4 + number // 6,
    "msg": lambda _notation, _number, _call: "operation finished",
}
"""What else stands in records, and says nothing about the operation."""
