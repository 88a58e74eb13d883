"""Connects an adapter's servers to a `LogWatcher`, with the patterns that apply to each."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.systems.log_patterns import LogPatterns, patterns_in_options
from splitbrain.systems.traits import declaring_function, framework_of

from ...definition.catalogue import bundled
from ..crashes.watcher import LogWatcher
from ..kind import RuntimeConfig
from .backend import Backend
from .server import Server


def watch_logs(backend: Backend, servers: Iterable[Server], injector: FaultInjector) -> LogWatcher:
    """Return the watcher of a run."""
    config, clock = backend.config, backend.clock
    watcher = LogWatcher(
        lambda: clock.origin + clock.now,  # `now` alone is reset to 0 after the startup.
        injector.exit_ignore_reason,
        injector.effects.values,
        is_simulated=backend.simulator is not None,
        framework=framework_of(config.system),
    )
    for server in servers:
        directory = backend.workspace.path / server.name
        patterns = _patterns_of(server, config)
        watcher.watch(server, patterns, directory, partial(_may_exit, server), server.connection_loss)
        server.on_write = partial(watcher.read, server.name)
        server.on_abort = partial(watcher.record_abort, server.name)
    return watcher


def _patterns_of(server: Server, config: RuntimeConfig) -> LogPatterns:
    patterns = server.database._log_patterns(server.site) + patterns_in_options(config.test.options)
    if server.adapter is not server.database:
        patterns += server.adapter._log_patterns(server.site)
    if bundled(config.test.system) or server.adapter._is_generated:  # The user cannot edit its adapter.
        return replace(patterns, advice="")
    if function := declaring_function(config.system):
        return replace(patterns, advice=f"add ignore_in_log=[r'PATTERN'] to {function}")
    return patterns


def _may_exit(server: Server) -> bool:
    return not server.must_run
