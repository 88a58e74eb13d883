"""Scripts for any store with get, put and append, which several labs use."""

from collections.abc import Callable, Sequence

from ...definition.generators import Request
from ..scenario import Scenario


def mixed(run: Scenario, keys: Sequence[str] = "xy") -> Callable[[int], Request]:
    """Random gets and appends, and a few puts that keep the values short."""

    def request(client: int) -> Request:
        [f] = run.random.choices(("get", "append", "put"), (8, 10, 1))
        return Request(f, run.random.choice(keys), None if f == "get" else run.word())

    return request


def appends(run: Scenario, count: int = 1, client: int = 0, key: str = "x") -> None:
    """Run `count` appends sequentially, and require each to complete."""
    for _ in range(count):
        run.finish(run.append(key, client))


def reads(run: Scenario, keys: Sequence[str] = "xy") -> None:
    """Let every client read the keys."""
    for key in keys:
        run.finish(*[run.invoke("get", key, client=client) for client in run.clients])


def recover(run: Scenario, keys: Sequence[str] = "xy") -> None:
    """End all faults, and require every client to complete its operation and read the keys."""
    run.heal()
    run.rest()
    reads(run, keys)


def basic(run: Scenario) -> None:
    """Two clients get, put and append in turn, without faults."""
    run.expect("", "get")
    run.expect(None, "put", "x", "a")
    run.expect("ab", "append", "x", "b")
    run.expect("c", "append", "y", "c", client=1)
    run.expect("ab", "get", client=1)


def concurrent(run: Scenario) -> None:
    """All clients work on the same two keys at the same time, without faults."""
    reads(run)
    run.busy(mixed(run), pause=5)
    run.wait(300)
    recover(run)


def unreliable(run: Scenario) -> None:
    """All clients work on the same two keys while 20 % of the messages are lost, duplicated and delayed."""
    reads(run)
    run.unreliable(0.2)
    run.busy(mixed(run))
    run.wait(2000)
    run.rest()
    reads(run)


def late_duplicates(run: Scenario) -> None:
    """Every message arrives a second time, up to 300 ms later."""
    run.duplicate(1.0, 300)
    reads(run)
    run.busy(mixed(run))
    run.wait(800)
    recover(run)


def restarts_before_replies(run: Scenario) -> None:
    """The replies to one client are lost while another client goes on. Then every server restarts."""
    for _ in range(3):
        reads(run, "x")
        run.lose_replies("c0")
        run.append()
        appends(run, 15, client=1)
        run.wait(300)
        run.restart()
        recover(run, "x")
