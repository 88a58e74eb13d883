"""The kind of a world: all that is known of it before it starts, and how it is opened."""

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.plan import Plan
from splitbrain.systems.system import Deployment, System

from ..definition.test import Test
from .capabilities import Capabilities
from .provenance import Provenance
from .runtime import InspectedRuntime, Runtime


@dataclass(frozen=True)
class RuntimeConfig:
    """The arguments with which every world is opened."""

    test: Test
    system: System
    """As `RuntimeKind.fit` gave it."""
    deployment: Deployment
    logs: Path | None = None
    """A directory that exists, in which servers log. Without it their logs are not kept."""
    capture: Path | None = None
    """The file that packets are written to."""
    data: Path | None = None
    """The directories of programs are copied here in the end."""
    trace: bool = False
    """Whether the events of the trace are kept."""
    observed: bool = False
    """Whether an inspected world records what each handler did, which takes several times as long."""
    say: Callable[[str], None] = lambda _: None
    """Is told what the start waits for."""
    plan: Plan | None = None
    """For a world that must prepare for some faults before its servers start."""
    line_recorder: Callable[[str, Callable[[Path], Path], Callable[[int], int]], Any] | None = None
    """Creates the recorder of a simulated server's source lines (tracer/lines/recorder.py). It requires `trace`."""


@dataclass(frozen=True)
class OwnFaults:
    """Plans the faults of a world in place of the nemesis. They begin in their order, and outlast the run."""

    families: Callable[[System, Test], Collection[str]]
    """The families of the test's faults. Raises UsageError for those that cannot be injected."""
    plan: Callable[[System, Test], tuple[Fault, ...]]


@dataclass(frozen=True, kw_only=True)
class RuntimeKind:
    """The facts known before a world starts. Each world has them, as `KIND` in a `kind.py` that loads everywhere."""

    fit: Callable[[System, Test], System]
    """The system as it runs here. Raises UsageError for options that make no sense here."""
    abilities: Callable[[Test], Capabilities]
    provenance: Callable[[System, Test], Provenance]
    """The code that a run of the fitted system would depend on now."""
    open: Callable[[RuntimeConfig], AbstractContextManager[Runtime]]
    repeatable: bool = False
    """Whether time is virtual, and equal tests give equal runs. Only then are runs repeated and shrunk."""
    costly: bool = False
    """Whether even a short repeatable run takes seconds of CPU time. Then repeats are few, and use all cores."""
    inspect: Callable[[RuntimeConfig], AbstractContextManager[InspectedRuntime]] | None = None
    """Opens a world whose nodes are objects of this process: monitors watch them, and their steps can be recorded."""
    can_be_simulated: bool = False
    """Whether the user is told after a failure that the same test runs with `--mode simulated`."""
    machine_note: Callable[[], str] = lambda: ""
    """Returns a note on what is weaker on this machine than on others, or ""."""
    own_faults: OwnFaults | None = None
    implied: tuple[str, ...] = ()
    """The options of a test that the system's name decides here, and that a command must leave out."""
