"""Exactly-once remote procedure calls (UW dslabs, lab 1), with a server that restarts."""

from splitbrain.nemesis.fault import Trigger

from ..lab import Part, case
from ..scenario import Scenario
from . import stores

STORE = Part("exactly_once", lambda _: ({"s1": ("Server", ())}, ("Client", ())), "kv", servers=1)

basic = case(STORE, 3)(stores.basic)
concurrent = case(STORE, 3, clients=10)(stores.concurrent)
unreliable = case(STORE, 5, clients=10)(stores.unreliable)
late_duplicates = case(STORE, 5, clients=4)(stores.late_duplicates)


@case(STORE, 4, clients=1)
def half_is_lost(run: Scenario) -> None:
    """A client appends 50 times while half of the messages are lost, duplicated and delayed."""
    run.unreliable(0.5)
    stores.appends(run, 50)


@case(STORE, 2)
def no_network(run: Scenario) -> None:
    """An operation must not complete while the server is unreachable, and must complete afterward."""
    stores.reads(run)
    run.isolate("s1")
    run.silence([run.append(), run.invoke("get", client=1)], 10_000, "the server could not be reached")
    stores.recover(run)


@case(STORE, 4, clients=4)
def long_run(run: Scenario) -> None:
    """Four clients work for 30 s while 10 % of the messages are lost. Each response is due within 2 s."""
    run.inject("messages.loss", rate=0.1)
    run.busy(stores.mixed(run), pause=150, within=2000)
    run.wait(30_000)
    run.rest()


@case(STORE, 4, clients=3)
def old_replies_are_forgotten(run: Scenario) -> None:
    """Each client puts and gets 20 kB, then overwrites it by 100 small puts. The server then holds at most 15 kB."""
    for client in run.clients:
        run.ask("put", f"k{client}", str(client) * 20_000, client)
        run.ask("get", f"k{client}", client=client)
    for client in [*run.clients] * 100:
        run.ask("put", f"k{client}", run.word(), client)
    run.require_small(run.servers, 15, "after all large values were overwritten")


@case(STORE, 5)
def restarts_after_replies(run: Scenario) -> None:
    """The server restarts right after a client gets its response, 20 times."""
    for _ in range(20):
        stores.appends(run, run.random.randint(1, 12))
        run.restart()
        run.ask("get", client=1)


restarts_before_replies = case(STORE, 5)(stores.restarts_before_replies)


@case(STORE, 4)
def kills_during_syncs(run: Scenario) -> None:
    """The server is killed during a sync, 30 times, so that only some of its last writes survive.

    A server that does not sync within 30 ms after an append is killed then.
    """
    for _ in range(30):
        run.inject("kill", "s1", at=Trigger(moment="sync_start", node="s1"))
        run.append()
        run.wait(30)
        if "s1" in run.simulation.nodes:
            run.kill()
        stores.recover(run, "x")


@case(STORE, 6)
def killed_between_writes(run: Scenario) -> None:
    """During 350 appends the server is killed between two writes: at first in any handler, then in those that run
    seldom. It restarts, and after the response it restarts again."""
    fault = None
    for done in range(350):
        if fault is None:
            fault = run.tear() if done < 20 else run.tear(seen=done // 4)
        run.finish(run.append(), unless=run.down)
        if run.down():
            stores.recover(run, "x")
            run.restart()
            stores.reads(run, "x")
            fault = None
    stores.recover(run, "x")
