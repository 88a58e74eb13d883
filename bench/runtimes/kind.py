"""Describes a runtime before it starts: its static properties, and how to open it."""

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
    """The arguments for opening any runtime."""

    test: Test
    system: System
    """The result of `RuntimeKind.adapt_system`."""
    deployment: Deployment  # The run's servers and their groups.
    logs: Path | None = None
    """An existing directory for server logs. If None, the logs are discarded."""
    capture: Path | None = None
    """The file that packets are written to."""
    data: Path | None = None
    """The servers' data directories are copied here after the run."""
    trace: bool = False
    """Whether to record trace events."""
    observed: bool = False
    """Whether a runtime from `RuntimeKind.inspect` records each handler's effects, which is several times slower."""
    on_progress: Callable[[str], None] = lambda _: None
    """Receives progress messages during startup."""
    plan: Plan | None = None
    """The fault schedule, for a runtime that must prepare some faults before its servers start."""
    line_recorder: Callable[[str, Callable[[Path], Path], Callable[[int], int]], Any] | None = None
    """Creates the recorder of a simulated server's source lines (tracer/lines/recorder.py). It requires `trace`."""
    pads_environment: bool = False
    """Whether simulated clients get unrelated environment variables, to show whether the run depends on the shell."""


@dataclass(frozen=True)
class CustomFaultPlanner:
    """Plans a runtime's faults instead of the nemesis. They begin in order, and are more than fit in the run."""

    families: Callable[[System, Test], Collection[str]]
    """Returns the test's fault types. Raises UsageError for unsupported ones."""
    plan: Callable[[System, Test], tuple[Fault, ...]]


@dataclass(frozen=True, kw_only=True)
class RuntimeKind:
    """The static description of a runtime. Each defines one as `KIND` in a `kind.py` that imports on any platform."""

    adapt_system: Callable[[System, Test], System]
    """Adapts the system to this runtime. Raises UsageError for options that do not apply."""
    capabilities: Callable[[Test], Capabilities]
    provenance: Callable[[System, Test], Provenance]
    """Identifies the code that a run of the adapted system would currently depend on."""
    open: Callable[[RuntimeConfig], AbstractContextManager[Runtime]]
    is_deterministic: bool = False
    """Whether runs are deterministic, in virtual time. Only such runs are rerun and shrunk."""
    is_expensive: bool = False
    """Whether even a short deterministic run takes seconds of CPU time. If so, reruns are few and use all cores."""
    inspect: Callable[[RuntimeConfig], AbstractContextManager[InspectedRuntime]] | None = None
    """Opens a runtime with in-process node objects, which monitors can check and whose steps can be recorded."""
    can_be_simulated: bool = False
    """Whether to suggest `--mode simulated` after a failure."""
    machine_note: Callable[[], str] = lambda: ""
    """Returns a note on this machine's limitations, or ""."""
    fault_planner: CustomFaultPlanner | None = None
    implied_options: tuple[str, ...] = ()
    """The test options that the system's name implies, which a command line must omit."""

    @property
    def uses_tracer(self) -> bool:
        """Whether it simulates external programs. Only Python code in this process can be inspected."""
        return self.is_deterministic and self.inspect is None
