"""Scripts that kill servers between two writes of one handler."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from ..scenario import Scenario
from .stores import appends


@dataclass(frozen=True)
class Group:
    """Three servers with a replicated log. `write` and `read` each run an operation that must complete."""

    run: Scenario
    servers: Sequence[str]
    write: Callable[[], object]
    read: Callable[[], object]

    def tear_rare_writes(self, count: int) -> None:
        """Run `count` writes, killing servers within rare disk write sequences such as compactions.

        Most victims are followers, because a leader's damaged state is often repaired by its successor.
        """
        run = self.run
        fault = None
        self.write()
        for done in range(count):
            if fault is None:
                leader = run.only("leader", self.servers)
                is_last_third = done > 2 * count // 3
                victims = [leader] if is_last_third else [name for name in self.servers if name != leader]
                fault = run.tear(run.random.choice(victims), seen=12 + done // 3)
            self.write()
            for victim in run.down():
                run.heal()
                self.rely_on(victim)
                fault = None
        run.heal()

    def rely_on(self, victim: str) -> None:
        """Let two writes depend on the disk of a server, and then try to make it the leader."""
        run = self.run
        self.write()
        leader = run.only("leader", self.servers)
        if leader != victim:
            cut = run.cut(*(name for name in self.servers if name not in (leader, victim)))
            self.write()
            self.write()
            run.restart(victim)
            run.heal(cut)
        for _ in range(2):
            if leader != victim:
                run.kill(leader)
                self.read()
                run.heal()
                leader = run.only("leader", self.servers)
        self.read()


def killed_while_compacting(run: Scenario) -> None:
    """During 350 appends, servers are killed between two writes, mostly in handlers that run seldom. Each restarts,
    is needed for a majority, and restarts again. Then the leader dies."""
    _store(run).tear_rare_writes(350)


def killed_while_catching_up(run: Scenario) -> None:
    """A leader is cut off with requests that it cannot commit, and misses 2 or 110 appends. While it catches up, it is
    killed between two writes, up to four times. Then it is needed for a majority, and the leader dies; 6 times."""
    for missed in (2, 110, 2, 2, 110, 2):
        run.finish(*[run.invoke("get", client=client) for client in run.clients])
        old = run.only("leader")
        run.isolate(old, *(f"c{client}" for client in run.clients[1:]))
        for client in run.clients[1:]:
            run.append(client=client)
        appends(run, missed)
        run.heal()
        for _ in range(run.random.randint(1, 4)):
            run.tear(old)
            run.wait(300, run.down)
            run.heal()
        run.finish()
        _store(run).rely_on(old)


@contextmanager
def tearing(run: Scenario, pause: float) -> Iterator[None]:
    """Keep killing a random server between two writes, and restart it at once. `pause` is the mean time in between."""

    def steps() -> Iterator[None]:
        while True:
            fault = run.tear(*run.others()[:3])
            until = run.now + 500
            while not run.down() and run.now < until:
                yield
            run.heal(fault)
            until = run.now + run.random.uniform(0, 2 * pause)
            while run.now < until:
                yield

    driver: Any = steps()

    def watcher() -> None:
        if not driver.gi_running:  # A fault that begins or ends calls the watchers too.
            next(driver)

    run.watchers.append(watcher)
    yield
    run.watchers.remove(watcher)
    run.heal()


def _store(run: Scenario) -> Group:
    return Group(run, run.servers, lambda: appends(run), lambda: run.ask("get"))
