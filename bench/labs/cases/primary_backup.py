"""Primary-backup with a view service (UW dslabs, lab 2; MIT 6.824 of 2012 to 2015, lab 2)."""

from typing import Any

from splitbrain.support.units import SECOND

from ..lab import Part, case, numbered
from ..scenario import Scenario
from . import stores

VIEWS = Part("view_service", lambda _: ({"vs": ("ViewService", ())}, ("given.Pinger", ())), servers=1)
STORE = Part(
    "primary_backup",
    lambda count: ({"vs": ("ViewService", ()), **dict.fromkeys(numbered("s", count), ("Server", ()))}, ("Client", ())),
    "kv",
)

A, B, C = range(3)


class Pingers:
    """Drives the clients c0, c1 and c2, which act as servers for the view service."""

    def __init__(self, run: Scenario) -> None:
        self.run = run
        self.epochs = [0, 0, 0]
        self.views = [0, 0, 0]
        """The number of the view that each reports."""

    def ping(self, ms: float, *alive: int, stuck: tuple[int, ...] = (), synced: bool = True) -> None:
        """Let these servers ping every 25 ms. Each reports the latest view that it was told, unless it is `stuck`."""
        run = self.run
        for _ in range(round(ms / 25)):
            end = run.now + 25
            reports = {
                server: (self.epochs[server], self.views[server], synced and self.views[server] > 0) for server in alive
            }
            ops = {server: run.invoke("ping", None, report, server) for server, report in reports.items()}
            run.finish()
            for server, op in ops.items():
                match run.answers[op.operation]:
                    case (int(number), _, _) if server not in stuck:
                        self.views[server] = number
            run.wait(end - run.now)

    def expect(self, primary: int | None, backup: int | None, after: str, number: int | None = None) -> None:
        """Require a view with the current incarnations of these servers."""
        view: Any = self.run.ask("view", None, client=3)
        expected = tuple(
            None if server is None else (f"c{server}", self.epochs[server]) for server in (primary, backup)
        )
        self.run.require(isinstance(view, tuple) and len(view) == 3, f"GetView returned {view!r:.80}")
        got = f"view {view[0]} has primary {view[1]} and backup {view[2]}"
        self.run.require(view[1:] == expected, f"{after}, {got}; expected {expected[0]} and {expected[1]}")
        self.run.require(number in (None, view[0]), f"{after}, the view number is {view[0]}; expected {number}")

    def settled(self, *, synced: bool = True) -> Pingers:
        """Reach view 2 with the primary A and the backup B."""
        self.ping(100, A)
        self.ping(200, A, B, synced=synced)
        self.expect(A, B, "after c0 and then c1 pinged", 2)
        return self

    def restart(self, server: int) -> None:
        self.epochs[server] += 1
        self.views[server] = 0


@case(VIEWS, 3, clients=4)
def first_views(run: Scenario) -> None:
    """The view is 0 at first. The first server becomes primary, and the second backup. A third changes nothing."""
    servers = Pingers(run)
    servers.expect(None, None, "before the first ping", 0)
    servers.ping(100, A)
    servers.expect(A, None, "after c0 pinged", 1)
    servers.settled().ping(1000, A, B, C)
    servers.expect(A, B, "after all servers pinged for 1 s", 2)


@case(VIEWS, 4, clients=4)
def waits_for_acknowledgement(run: Scenario) -> None:
    """A view stays until it is acknowledged, even if a server joins or its primary dies."""
    servers = Pingers(run)
    servers.ping(100, A, stuck=(A,))
    servers.ping(400, A, B, stuck=(A,), synced=False)
    servers.expect(A, None, "while c0 has not acknowledged view 1", 1)
    servers.views[A] = 1
    servers.ping(200, A, B, stuck=(A,), synced=False)
    servers.expect(A, B, "after c0 acknowledged view 1", 2)
    servers.ping(400, A, C, stuck=(A,), synced=False)
    servers.ping(400, B, C, synced=False)
    servers.expect(A, B, "while c0 has not acknowledged view 2", 2)


@case(VIEWS, 4, clients=4)
def backup_is_promoted(run: Scenario) -> None:
    """The primary misses one ping and stays. Then it dies, and comes back as backup. An idle server fills a gap."""
    servers = Pingers(run).settled()
    servers.ping(25, B)
    servers.ping(100, A, B)
    servers.expect(A, B, "after c0 missed one ping", 2)
    servers.ping(400, B)
    servers.expect(B, None, "after c0 was silent for 400 ms", 3)
    servers.ping(200, A, B)
    servers.expect(B, A, "after c0 came back", 4)
    servers.ping(500, A, C)
    servers.expect(A, C, "after c1 was silent for 500 ms")


@case(VIEWS, 3, clients=4)
def backup_is_replaced(run: Scenario) -> None:
    """A dead backup is replaced by a live idle server, or else removed."""
    servers = Pingers(run).settled()
    servers.ping(500, A, C)
    servers.expect(A, C, "after c1 was silent for 500 ms")
    servers.ping(400, A)
    servers.expect(A, None, "after c1 and c2 were silent for 400 ms")


@case(VIEWS, 3, clients=4)
def no_promotion_without_state(run: Scenario) -> None:
    """The primary dies before its backup has the state. Neither the backup nor an idle server may take over."""
    servers = Pingers(run).settled(synced=False)
    servers.ping(600, B, C, synced=False)
    servers.expect(A, B, "while only the silent c0 has the state", 2)


@case(VIEWS, 3, clients=4)
def restarted_primary(run: Scenario) -> None:
    """The primary restarts without missing a ping. The backup takes over, and the new incarnation becomes backup."""
    servers = Pingers(run).settled()
    servers.restart(A)
    servers.ping(500, A, B)
    servers.expect(B, A, "500 ms after c0 restarted")


def _members(run: Scenario) -> tuple[str, str]:
    """Wait until a view is complete, and let every client find its primary. Returns primary and backup."""
    run.wait(1000)
    stores.reads(run, "x")
    return run.only("primary", run.servers[1:]), run.only("backup", run.servers[1:])


one_server = case(STORE, 4, servers=1)(stores.basic)
concurrent = case(STORE, 4, clients=5)(stores.concurrent)
unreliable = case(STORE, 6, clients=4)(stores.unreliable)


@case(STORE, 4, clients=1)
def clients_remember_the_view(run: Scenario) -> None:
    """During 100 operations without faults, the view service gets at most 10 messages from the client, and at most two
    in 25 ms from each server. Then the view service is cut off, and the store must still respond."""
    _members(run)
    begun = run.now
    queries = run.simulation.sent(["c0"], ["vs"])
    pings = run.simulation.sent(run.servers, ["vs"])
    stores.appends(run, 100)
    queries = run.simulation.sent(["c0"], ["vs"]) - queries
    pings = run.simulation.sent(run.servers, ["vs"]) - pings
    run.require(
        queries <= 10, f"c0 sent {queries} messages to the view service during 100 operations (limit: 10)", "c0"
    )
    limit = 6 * int((run.now - begun) / 25 + 1)
    run.require(pings <= limit, f"the servers sent {pings} messages to the view service (limit: {limit})")
    run.isolate("vs")
    run.wait(1000)
    stores.appends(run, 3)


@case(STORE, 6)
def failovers(run: Scenario) -> None:
    """The primary or the backup is killed, a client appends at once, and the server comes back; six times."""
    for victim in (0, 1, 0, 0, 1, 0):
        members = _members(run)
        stores.appends(run)
        run.kill(members[victim])
        stores.appends(run)
        run.heal()
    stores.reads(run)


@case(STORE, 6, servers=2)
def quick_restarts(run: Scenario) -> None:
    """The backup and the primary restart in turn, without a pause. The store holds 30 values of 1 kB."""
    keys = [f"k{number}" for number in range(30)]
    for key in keys:
        run.ask("put", key, key + "v" * 1000)
    for victim in (1, 0, 0):
        run.restart(_members(run)[victim])
        stores.appends(run)
    stores.reads(run, keys)


@case(STORE, 6)
def all_state_is_lost(run: Scenario) -> None:
    """The primary and the backup are killed together, and restart later. No further operation may complete."""
    stores.appends(run)
    run.kill(*_members(run))
    ops = [run.invoke("get"), run.append(client=1)]
    for _ in range(2):
        run.silence(ops, 2000, "both servers with the state had been killed")
        run.heal()


@case(STORE, 7, clients=6)
def old_members_are_cut_off(run: Scenario) -> None:
    """The primary, and later the backup, is cut off together with some clients. These clients must wait."""
    for victim in (0, 1):
        run.isolate(_members(run)[victim], "c1", "c2", "c3", "c4", "c5")
        stores.appends(run)
        ops = [run.append(client=1), *(run.invoke("get", client=client) for client in run.clients[2:])]
        run.silence(ops, 1000, "its client could reach only a server that had been replaced")
        stores.recover(run, "x")


@case(STORE, 6, clients=3)
def old_primary_reaches_the_new_one(run: Scenario) -> None:
    """The primary and one client cannot reach the view service, but all other nodes. The backup takes over."""
    primary, _ = _members(run)
    run.separate([primary, "c1"], ["vs"])
    run.separate([primary], ["c0"])
    stores.appends(run, 2)
    run.append(client=1)
    run.wait(500)
    stores.recover(run, "x")


@case(STORE, 6)
def replies_are_lost_over_two_failovers(run: Scenario) -> None:
    """The replies to a client are lost until the primary and then its successor have been killed."""
    primary, backup = _members(run)
    lost = run.lose_replies("c0")
    run.append()
    for victim in (primary, backup):
        run.wait(1000)
        stores.appends(run, client=1)
        run.kill(victim)
    run.heal(lost)
    run.finish()
    stores.reads(run, "x")


@case(STORE, 6, clients=4)
def kills_under_load(run: Scenario) -> None:
    """The primary is killed while four clients are busy, five times."""
    for _ in range(5):
        primary, _ = _members(run)
        run.busy(stores.mixed(run), pause=2)
        run.wait(run.random.uniform(30, 100))
        run.kill(primary)
        run.rest()
        stores.recover(run)


@case(STORE, 6, servers=2, clients=3)
def late_duplicates(run: Scenario) -> None:
    """Messages arrive a second time, up to 1 s later, while a new backup gets the state. Then the primary dies."""
    for _ in range(3):
        run.duplicate(1.0, 1000)
        run.busy(stores.mixed(run), pause=60)
        run.wait(700)
        stores.recover(run)
        run.kill(_members(run)[0])
        stores.reads(run)
        run.heal()


@case(STORE, 6, clients=3)
def repeated_crashes(run: Scenario) -> None:
    """Five times, 20 % of the messages are lost, duplicated and delayed for 1 s, and later a member is killed."""
    for _ in range(5):
        run.unreliable(0.2)
        run.busy(stores.mixed(run), pause=40)
        run.wait(1000)
        stores.recover(run)
        run.kill(run.random.choice(_members(run)))
        stores.reads(run)
        run.heal()


@case(VIEWS, 3, clients=4)
def dead_primary_and_late_pings(run: Scenario) -> None:
    """A dead primary gets no backup until it pings again. The backup acknowledges that view, and is promoted although
    its later pings say `synced=False`. Late pings of an earlier incarnation change nothing."""
    servers = Pingers(run)
    servers.ping(200, A)
    run.wait(400)
    servers.ping(400, B, synced=False)
    servers.expect(A, None, "while the primary c0 was silent", 1)
    servers.ping(200, A, B, stuck=(A,))
    servers.expect(A, B, "after c0 came back", 2)
    servers.ping(400, B, synced=False)
    servers.expect(B, None, "after c1 had been synced, and c0 was silent for 400 ms", 3)

    run.duplicate(1.0, 1000, "requests")
    servers.ping(400, B, C)
    run.heal()
    servers.restart(C)
    servers.ping(400, B, C)
    number = servers.views[B]
    servers.ping(1000, B, C)
    servers.expect(B, C, "after c2 restarted, and late copies of its old pings arrived", number)


@case(STORE, 4)
def old_acknowledgements_arrive(run: Scenario) -> None:
    """The backup dies, and the primary cannot reach the next one for 2 s. Meanwhile copies of the messages of the first
    transfer arrive. Later the primary dies."""
    stored = ",".join(run.servers[1:])
    for _ in range(8):
        run.inject("messages.duplicate", f"{stored} > {stored}", rate=1.0, delay=4 * SECOND)
    stores.appends(run)
    run.wait(300)
    run.heal()
    primary, backup = _members(run)
    cut = run.separate([primary], run.others("vs", primary, backup))
    run.kill(backup)
    run.append()
    run.wait(2000)
    run.heal(cut)
    run.finish()
    run.kill(_members(run)[0])
    stores.reads(run, "x")
