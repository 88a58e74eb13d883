"""Scripts for a store on a replicated log with a leader, which the labs on Paxos and Raft share."""

from collections.abc import Mapping, Sequence

from splitbrain.nemesis.fault import Trigger
from splitbrain.support.units import MILLISECOND

from ...definition.generators import Request
from ..lab import Constructor, numbered
from ..scenario import Scenario
from .stores import appends, mixed, reads, recover


def layout(count: int) -> tuple[Mapping[str, Constructor], Constructor]:
    """Servers and clients that know the names of all servers."""
    names = numbered("s", count)
    return dict.fromkeys(names, ("Server", (names,))), ("Client", (names,))


def leader(run: Scenario) -> str:
    """Let every client find the leader, and return it."""
    reads(run, "x")
    return run.only("leader")


def frozen_at_election(run: Scenario) -> str:
    """Pause all servers, which have just started, at the moment when one becomes the leader. Returns that one."""
    run.inject("pause", at=Trigger(moment="role", type="leader"))
    return run.only("leader")


def misses_an_election(run: Scenario) -> tuple[str, str]:
    """Elect a leader while a server is down, and then leave only these two up. Returns the leader and that server."""
    absent = run.others(leader(run))[0]
    down = run.kill(absent)
    run.restart(*run.others(absent))
    elected = leader(run)
    run.kill(*run.others(elected, absent))
    run.heal(down)
    return elected, absent


def turmoil(run: Scenario, rounds: int, kinds: Sequence[str], most: int = 2) -> None:
    """Apply faults of these kinds in quick succession, most often to a leader. At most `most` are active at once."""
    random = run.random
    active = []
    for _ in range(rounds):
        run.wait(1000, lambda: run.having("leader"))
        run.wait(random.choice((0, 3, 10, 40, 150)))
        leaders = run.having("leader")
        victim = random.choice(leaders if leaders and random.random() < 0.8 else run.servers)
        match random.choice(kinds):
            case "cut":
                active.append(run.cut(victim, *run.others(victim)[: random.randrange(2)]))
            case "isolate":
                active.append(run.isolate(victim, f"c{random.choice(run.clients)}"))
            case "hold":
                active.append(run.inject("messages.hold", victim, rate=random.choice((0.5, 1.0))))
            case "pause":
                active.append(run.inject("pause", victim))
            case "kill":
                active.append(run.kill(victim))
            case _:
                run.restart(victim, *run.others(victim)[: random.randrange(len(run.servers))])
        while len(active) > random.randint(1, most):
            run.heal(active.pop(0))
        run.wait(random.choice((20, 200, 400)))


def speed(run: Scenario) -> None:
    """Without faults, 100 appends of one client take at most 3.3 s, and at most 15 messages for each server each."""
    leader(run)
    begun = run.now
    before = run.simulation.sent(run.servers, run.servers)
    appends(run, 100)
    sent = run.simulation.sent(run.servers, run.servers) - before
    most = 1500 * len(run.servers)
    run.require(run.now - begun <= 3300, f"100 appends took {(run.now - begun) / 1000:.2f} s (limit: 3.3 s)")
    run.require(sent <= most, f"the servers sent {sent:,} messages for 100 appends (limit: {most:,})")


def minority_waits(run: Scenario) -> None:
    """The leader, a follower and two clients are cut off, and messages are duplicated. Only the majority responds."""
    old = leader(run)
    run.duplicate(1.0, 20)
    run.isolate(old, run.others(old)[0], "c1", "c2")
    ops = [run.append(client=1), run.invoke("get", client=2)]
    appends(run, 3)
    run.silence(ops, 2000, "its client could reach only two of five servers")
    recover(run)


def one_server_switches_sides(run: Scenario) -> None:
    """Two pairs of servers cannot reach each other. The fifth server changes sides after each append."""
    leader(run)
    for turn in range(6):
        run.cut(*(run.servers[:2] if turn % 2 else run.servers[3:]))
        appends(run)
        run.heal()


def answers_survive_the_leader(run: Scenario) -> None:
    """A follower misses an append. After the response the leader dies, and the other follower restarts; 8 times."""
    for _ in range(8):
        old = leader(run)
        behind, witness = run.others(old)
        cut = run.cut(behind)
        appends(run)
        run.kill(old)
        run.restart(witness)
        run.heal(cut)
        reads(run, "x")
        run.heal()
        run.wait(300)


def old_leader_rejoins(run: Scenario) -> None:
    """A leader is cut off with requests that it cannot commit, and returns when its successor is cut off; 4 times."""
    for _ in range(4):
        old = leader(run)
        cuts = [run.cut(old), run.separate(["c1", "c2", "c3"], run.others(old))]
        for client in run.clients[1:]:
            run.append(client=client)
        appends(run, run.random.randint(1, 3))
        run.cut(run.only("leader", run.others(old)))
        run.heal(cuts[0])
        appends(run)
        run.wait(200)
        recover(run, "x")


def readers_during_failovers(run: Scenario) -> None:
    """The leader dies right after acknowledging an append, while ten clients read and messages are lost; 10 times."""
    for _ in range(10):
        old = leader(run)
        appends(run)
        run.kill(old)
        run.duplicate(1.0, 100, "requests")
        run.inject("messages.loss", rate=0.3, shape="servers")
        for client in run.clients:
            run.invoke("get", client=client)
            run.wait(10)
        run.wait(500)
        recover(run, "x")


def progressive_failure(run: Scenario) -> None:
    """Two followers are cut off one after the other, and later two leaders. The last server alone must not respond."""
    for leaders in (False, True):
        away: list[str] = []
        for _ in range(2):
            appends(run)
            first = run.only("leader", run.others(*away))
            away.append(first if leaders else run.others(first, *away)[0])
            run.isolate(away[-1])
        run.silence([run.append()], 2000, "its client could reach only one of three servers")
        recover(run, "x")


def majorities_take_turns(run: Scenario) -> None:
    """Three servers acknowledge an append and are killed. One of them and the other two must know it; 5 times."""
    for _ in range(5):
        order = run.others()
        back = [run.kill(*order[:2])]
        appends(run)
        back.append(run.kill(order[2]))
        run.kill(*order[3:])
        run.heal(*back)
        reads(run, "x")
        run.heal()


def all_crash_under_load(run: Scenario) -> None:
    """Busy clients see five crashes of all servers, and partitions into three parts. Responses are due afterward."""
    run.unreliable()
    run.busy(mixed(run), pause=40)
    for _ in range(5):
        run.wait(run.random.uniform(500, 900))
        cut = run.inject("partition", shape="thirds")
        run.wait(run.random.choice((0, 20, 400)))
        run.restart()
        run.heal(cut)
    recover(run)


def paused_leader(run: Scenario) -> None:
    """The leader is paused during gets, and replaced. It wakes up to new gets and to old replies of its followers."""
    for _ in range(6):
        old = leader(run)
        run.separate([f"c{client}" for client in run.clients[1:]], run.others(old))
        run.wait(20)
        held = run.inject("messages.hold", old, rate=1.0, shape="servers", at=Trigger(moment="after_send", node=old))
        for client in (1, 2, 3):
            run.invoke("get", client=client)
        run.wait(20)
        away = [run.inject("pause", old), run.cut(old)]
        appends(run)
        for client in (4, 5, 6):
            run.invoke("get", client=client)
        run.wait(700)
        run.heal(*away)
        run.heal(held)
        run.wait(50)
        recover(run, "x")


def old_votes_arrive(run: Scenario) -> None:
    """The first leader restarts while the others are down. Late copies of their votes must not make it leader again."""
    for _ in range(8):
        run.duplicate(1.0, 3000, "servers")
    old = run.only("leader")
    run.heal()
    run.kill(*run.others(old))
    run.restart(old)
    elected = run.wait(3000, lambda: run.having("leader"))
    run.require(not elected, f"{old} became leader after its restart, although all other servers were down", old)
    recover(run)


def far_behind(run: Scenario) -> None:
    """A server is cut off or down during 40 appends, and is then needed for a majority. Messages between servers
    arrive a second time, up to 500 ms later."""
    run.duplicate(1.0, 500, "servers")
    for fault in (run.isolate, run.kill, run.isolate):
        behind, other = run.others(leader(run))
        away = fault(behind)
        appends(run, 40)
        run.heal(away)
        away = run.kill(other)
        appends(run, 40)
        run.heal(away)


def log_stays_short(run: Scenario) -> None:
    """After 400 puts of 1 kB on two keys and 1 s of rest, a server holds at most 300 kB. Then all servers restart."""
    for turn in range(400):
        run.ask("put", "xy"[turn % 2], run.word() + "v" * 1000)
    run.wait(1000)
    run.require_small(run.servers, 300, "after 400 puts of 1 kB on two keys")
    run.restart()
    reads(run)


def moving_partitions(run: Scenario) -> None:
    """Every 2 s, two other servers are cut off, and 10 % of the messages are lost. Each response is due within 5 s."""
    leader(run)
    run.inject("messages.loss", rate=0.1)
    run.busy(mixed(run), pause=150, within=5000)
    for _ in range(5):
        cut = run.cut(*run.others()[:2])
        run.wait(2000)
        run.heal(cut)
    recover(run)


def leaders_are_cut_off(run: Scenario) -> None:
    """Leaders are cut off, paused or delayed 40 times, often just after their election. Responses are due afterward."""
    _under_turmoil(run, ("cut", "cut", "isolate", "hold", "pause"))


def leaders_crash(run: Scenario) -> None:
    """Servers, including leaders, are killed or cut off 40 times on an unreliable network.
    Responses are due afterward."""
    run.unreliable()
    _under_turmoil(run, ("kill", "restart", "cut"))


def slow_network(run: Scenario) -> None:
    """For 15 s, most messages between servers are up to 1 s late, and some come twice. Responses are due afterward."""
    run.duplicate(0.3, 2000, "servers")
    leader(run)
    run.inject("messages.delay", rate=0.7, delay=1000 * MILLISECOND, shape="servers")
    run.busy(lambda _: Request("append", "x", run.word()), pause=100)
    run.wait(15_000)
    recover(run)


def _under_turmoil(run: Scenario, kinds: Sequence[str]) -> None:
    leader(run)
    run.busy(mixed(run), pause=80)
    turmoil(run, 40, kinds, most=len(run.servers) // 2)
    recover(run)
