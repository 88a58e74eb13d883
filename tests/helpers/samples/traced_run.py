"""A small run with a trace: s1 acknowledges a write whose copy is dropped, and s2 then serves a stale read."""

from msgspec.structs import replace

from samples.handmade import MS, build, record
from splitbrain import check, linearizable
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.events.schema import (
    FORMAT,
    Call,
    Change,
    Conclusions,
    Event,
    Field,
    Function,
    KeyEventReason,
    Location,
    Message,
    Node,
    Send,
    Trace,
    Window,
)
from splitbrain.reports.html.run_page import render
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.server_record import LogLine, RoleSpan, ServerRecord

MARKUP = "</script><img src=x onerror=console.log(1)>"
CLIENTS = ("process 0", "process 1")
PARTITION, WRITE, PUT, DROP, WRITTEN = range(5)
TICKS = range(5, 205)
READ, GET, STALE = range(205, 208)
KEY_EVENTS = [PARTITION, WRITE, PUT, DROP, WRITTEN, READ, GET, STALE]

FUNCTIONS = (
    Function("store.py", "Store.on_put", 10, ("def on_put(self):", "  if self.full:", "    return", "  self.copy()")),
    Function("store.py", "Store.on_tick", 20, ("def on_tick(self):", "  self.ticks += 1")),
    Function("store.py", "Store.on_get", 30, ("def on_get(self):", f"  return '{MARKUP}' # {MARKUP}", MARKUP)),
)


def traced_run(**changed: object) -> CheckedRun:
    """`changed` replaces fields of the trace."""
    partition = NemesisEvent(what="start", time=5 * MS, unit=0, fault="partition", targets=("s1",), detail=MARKUP)
    history = build(
        [(0, "write", 1, None, "ok", 10, 30), (1, "read", None, MARKUP, "ok", 160, 180)], nemesis=[partition]
    )
    logs = (LogLine("s1", 20 * MS, "stored x"), LogLine("s2", 100 * MS, MARKUP), LogLine("s2", 170 * MS, "served x"))
    roles = (RoleSpan("s1", "leader", 0, 200 * MS),)
    servers = ServerRecord(names=("s1", "s2"), asked={0: "s1", 1: "s2"}, roles=roles, logs=logs)
    state = {
        "memory": {".data": {}, ".ticks": 0, ".seen": {"$set": []}, ".motto": MARKUP},
        "disk": {".log": ["genesis"]},
    }
    trace = Trace(
        format=FORMAT,
        nodes=(*(Node(name, "client") for name in CLIENTS), Node("s1", "server"), Node("s2", "server")),
        events=tuple(
            replace(each, key=KeyEventReason("test", 0)) if each.id in KEY_EVENTS else each for each in _events()
        ),
        total=STALE + 1,
        failure=STALE,
        keys=("x",),
        windows=(Window(0, STALE, {"s1": state, "s2": state}),),
        functions=FUNCTIONS,
        conclusions=Conclusions(fields=(Field("Point of no return", "the drop", DROP),)),
    )
    return CheckedRun(record(findings=()), history, [check(history, "register")], servers, replace(trace, **changed))


def page_of(run: CheckedRun, smallest: CheckedRun | None = None, **options) -> str:
    checkers = [linearizable("register")]
    return render(
        run.record, run.history, run.verdicts, run.servers, smallest, checkers=checkers, trace=run.trace, **options
    )


def _events() -> list[Event]:
    writer, reader = CLIENTS
    copy = Message("Copy", {"value": 1, "padding": "p" * 200 + "end"})
    put = Event(
        id=PUT,
        time=20 * MS,
        kind="deliver",
        node="s1",
        sender=writer,
        message=Message("Put", {"key": "x"}),
        cause=WRITE,
        changes=(
            Change(("memory", ".data", ".x"), "set", after=1),
            Change(("memory", ".seen"), "append", after=[7]),
            Change(("memory", ".motto"), "delete", before=MARKUP),
            Change(("disk", ".log"), "append", after=["journaled"]),
        ),
        sends=(Send("s2", copy, (DROP,), Location(0, 13)),),
        code=(Call(0, (11, 13)),),
    )
    ticks = [
        Event(
            id=id,
            time=40 * MS + count * MS // 2,
            kind="timer",
            node="s2",
            text="tick",
            changes=(Change(("memory", ".ticks"), "set", count, count + 1),),
            code=(Call(1, (21,)),),
        )
        for count, id in enumerate(TICKS)
    ]
    get = Event(
        id=GET,
        time=170 * MS,
        kind="deliver",
        node="s2",
        sender=reader,
        message=Message("Get", {"key": "x", "hint": MARKUP}),
        cause=READ,
        code=(Call(2, (31,)),),
    )
    return [
        Event(id=PARTITION, time=5 * MS, kind="fault", text="partition", fault=0, targets=("s1",)),
        Event(id=WRITE, time=10 * MS, kind="invoke", node=writer, text="write x = 1", operation=0),
        put,
        Event(id=DROP, time=21 * MS, kind="drop", node="s2", sender="s1", message=copy, cause=PUT),
        Event(id=WRITTEN, time=30 * MS, kind="complete", node=writer, text="write x = 1: ok", operation=0),
        *ticks,
        Event(id=READ, time=160 * MS, kind="invoke", node=reader, text="read x", operation=1),
        get,
        Event(id=STALE, time=180 * MS, kind="complete", node=reader, text=f"read x: {MARKUP}", operation=1, cause=GET),
    ]
