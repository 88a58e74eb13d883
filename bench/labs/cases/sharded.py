"""A sharded store (UW dslabs, lab 4, parts 1 and 2; shardmaster and shardkv of MIT 6.824 and 6.5840)."""

from splitbrain.systems.sharded.configuration import SHARDS, least_moves

from ...workloads.sharded import CONFIGURATION
from ..lab import Part, case
from ..scenario import Scenario
from . import replicated, shards, stores, torn
from .shards import GROUPS, KEYS, configuration, members, order, owned

STORE = Part("sharded", shards.layout, "sharded")

CHANGES = (("join", "g3"), ("leave", "g1"), ("leave", "g2"), ("join", "g1"), ("join", "g2"), ("leave", "g3"))


def _append_all(run: Scenario) -> None:
    for key in KEYS:
        stores.appends(run, key=key)


@case(STORE, 4)
def orders(run: Scenario) -> None:
    """Impossible orders are refused, a move changes one shard, and old configurations stay as they were."""
    old = [configuration(run, number) for number in range(3)]
    groups = [config[2] for config in old]
    run.require(groups == [(), GROUPS[:1], GROUPS[:2]], f"configurations 0 to 2 have unexpected groups: {groups}")

    owners = old[2][1]
    for f, argument in (
        ("join", "g1"),
        ("leave", "g3"),
        ("move", (0, "g3")),
        ("move", (SHARDS, "g1")),
        ("move", (0, owners[0])),
    ):
        order(run, f, argument, possible=False)
    run.expect(None, "query", CONFIGURATION, 3)

    moved = ("g2" if owners[0] == "g1" else "g1", *owners[1:])
    order(run, "move", (0, moved[0]))
    now = configuration(run)[:2]
    run.require(now == (3, moved), f"configuration number and owners after a move: expected {(3, moved)}, got {now}")

    order(run, "leave", "g1")
    order(run, "leave", "g2", possible=False)
    for number, before in enumerate(old):
        run.require(configuration(run, number) == before, f"configuration {number} was modified by later requests")


@case(STORE, 5)
def balance(run: Scenario) -> None:
    """Each join and leave balances the shards, and moves as few as possible."""
    for f, group in CHANGES:
        _, old, before = configuration(run)
        order(run, f, group)
        _, new, groups = configuration(run)
        run.require({*groups} == {*before} ^ {group}, f"unexpected groups after {f}({group}): {groups}")
        counts = {name: new.count(name) for name in groups}
        run.require(
            max(counts.values()) - min(counts.values()) <= 1,
            f"after {f}({group}) the shards are not balanced: {counts}",
        )
        moved = sum(map(str.__ne__, old, new, strict=False))
        least = least_moves(old, counts)
        run.require(moved == least, f"{f}({group}) moved {moved} shards, but the minimum is {least}")


@case(STORE, 6, clients=4)
def concurrent_orders(run: Scenario) -> None:
    """Clients give orders at once, on an unreliable network, while the master's leader is cut off. Each accepted order
    makes one configuration, and every query sees it."""
    run.unreliable()
    expected = 2
    for _ in range(4):
        cut = run.cut(run.only("leader", members(run, "m")))
        ops = [
            run.invoke(run.random.choice(("join", "leave")), CONFIGURATION, run.random.choice(GROUPS), client)
            for client in run.clients[1:]
        ]
        run.finish()
        expected += sum(run.answers[op.operation] is True for op in ops)
        number = configuration(run, client=0)[0]
        run.require(
            number == expected,
            f"latest configuration after {expected - 2} accepted requests: expected {expected}, got {number}",
        )
        run.heal(cut)


basic = case(STORE, 4)(stores.basic)


@case(STORE, 7)
def joins_and_leaves(run: Scenario) -> None:
    """The values survive six joins and leaves, while one server of each group and of the master is down."""
    _append_all(run)
    run.kill("m1", "g1s2", "g2s3", "g3s1")
    for f, group in CHANGES:
        order(run, f, group)
        _append_all(run)
    stores.recover(run, KEYS)


@case(STORE, 7, clients=3)
def shards_really_move(run: Scenario) -> None:
    """2 s after g3 has joined, all of g3 is killed, and later all of g1. Exactly the shards of the others are
    served."""
    _append_all(run)
    order(run, "join", "g3")
    run.wait(2000)
    for group in ("g3", "g1"):
        keys = owned(run, group)
        run.kill(*members(run, group))
        run.silence([run.invoke("get", keys[0])], 1000, f"all servers of its owner {group} were down")
        for key in sorted({*KEYS} - {*keys}):
            stores.appends(run, client=1, key=key)
        stores.recover(run, KEYS)


@case(STORE, 7, clients=3)
def old_owner_is_down(run: Scenario) -> None:
    """g3 joins while g1 is down. The shards that g2 had are served, and those that g1 had wait for g1."""
    _append_all(run)
    stuck, free = owned(run, "g1"), owned(run, "g2")
    run.kill(*members(run, "g1"))
    order(run, "join", "g3")
    run.wait(1000)
    moving = [key for key in owned(run, "g3") if key in stuck]
    run.silence(
        [run.invoke("get", key, client=1) for key in moving[:1]], 1000, "only g1, which was down, had the value"
    )
    for key in free:
        stores.appends(run, key=key)
    stores.recover(run, KEYS)


@case(STORE, 7)
def missed_configurations(run: Scenario) -> None:
    """A whole group is down during six joins and leaves. Then the other groups restart, and it comes back."""
    for group in ("g3", "g1"):
        _append_all(run)
        run.kill(*members(run, group))
        for f, changed in CHANGES:
            order(run, f, changed)
            run.wait(150)
        run.restart(*run.others(*members(run, group)))
        run.wait(500)
        run.heal()
        run.wait(2000)
        stores.reads(run, KEYS)


@case(STORE, 7)
def shard_moves_before_the_reply(run: Scenario) -> None:
    """The replies to a client are lost until the shard of its append has moved."""
    _append_all(run)
    key = owned(run, "g1")[0]
    run.lose_replies("c0")
    run.append(key)
    run.wait(300)
    order(run, "leave", "g1")
    run.wait(1000)
    stores.recover(run, [key])


restarts_before_replies = case(STORE, 6)(stores.restarts_before_replies)


@case(STORE, 6)
def old_shards_are_deleted(run: Scenario) -> None:
    """A shard with 100 kB leaves g1. After 2 s, 200 small puts at g1 and 1 s more, a server of g1 holds at most 80
    kB."""
    large, small, *_ = owned(run, "g1", 2)
    run.ask("put", large, "v" * 100_000)
    order(run, "move", (KEYS.index(large), "g2"))
    run.wait(2000)
    for _ in range(200):
        run.ask("put", small, run.word())
    run.wait(1000)
    run.require_small(members(run, "g1"), 80, "after its group handed off the large shard")
    run.ask("get", large)


def _while_moving(run: Scenario, pause: float) -> None:
    _append_all(run)
    run.busy(stores.mixed(run, KEYS), run.clients[:-1], pause=pause)
    shards.keep_moving(run, 150)


@case(STORE, 8, clients=7)
def constant_movement(run: Scenario) -> None:
    """Six clients are busy for 3 s while groups join and leave and shards move."""
    _while_moving(run, 10)
    run.wait(3000)
    stores.recover(run, KEYS)


@case(STORE, 7, clients=5)
def unreliable_movement(run: Scenario) -> None:
    """Shards move for 4 s on an unreliable network, with duplicates up to 1 s late. Responses are due afterward."""
    run.unreliable()
    run.duplicate(0.2, 1000)
    _while_moving(run, 40)
    run.wait(4000)
    stores.recover(run, KEYS)


@case(STORE, 9, clients=5)
def leaders_fail_during_movement(run: Scenario) -> None:
    """Shards move while leaders are killed, cut off or paused 20 times. Responses are due afterward."""
    _while_moving(run, 50)
    replicated.turmoil(run, 20, ("kill", "cut", "isolate", "pause", "restart"), most=3)
    stores.recover(run, KEYS)


@case(STORE, 5)
def killed_while_compacting(run: Scenario) -> None:
    """During 350 appends, servers of g1 are killed between two writes, mostly in handlers that run seldom. Each
    restarts, is needed for a majority, and restarts again. Then the leader dies."""
    key = owned(run, "g1")[0]
    group = torn.Group(run, members(run, "g1"), lambda: stores.appends(run, key=key), lambda: run.ask("get", key))
    group.tear_rare_writes(350)


@case(STORE, 5, clients=5)
def killed_between_writes_during_movement(run: Scenario) -> None:
    """Shards move for 4 s while servers are killed between two writes. Then all servers restart."""
    _while_moving(run, 30)
    with torn.tearing(run, 100):
        run.wait(4000)
    run.restart()
    stores.recover(run, KEYS)
