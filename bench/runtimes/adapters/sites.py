"""Builds the `Site` that describes each server to its adapter."""

from collections.abc import Mapping
from typing import NoReturn

from splitbrain.support.units import SECOND
from splitbrain.systems import large_values
from splitbrain.systems.database import Adapter, Site, ports_of
from splitbrain.systems.system import default_options

from ..kind import RuntimeConfig
from .backend import Backend
from .localhost_ports import localhost_ports


def sites_of(config: RuntimeConfig, database: Adapter, backend: Backend, binaries: Mapping[str, str]) -> list[Site]:
    test = config.test
    names = tuple(config.deployment.servers)
    defaults = default_options(config.system)
    # `-o values=large` makes clients write long strings, unless the system has its own option of that name.
    has_large_values = large_values.OPTION not in defaults and (large_values.OPTION, "large") in test.options
    return [
        Site(
            name=name,
            addresses=backend.addresses,
            directory=backend.directory / name,
            options=defaults | dict(test.options),
            binaries=binaries,
            dial=_no_network,
            timeout=test.timeout / SECOND,
            groups=dict(config.deployment.groups),
            group_ports=ports_of(database),
            has_large_values=has_large_values,
            localhost_ports=localhost_ports(database, names),
        )
        for name in names
    ]


def _no_network(address: str, port: int, timeout: float) -> NoReturn:
    """The `dial` of a site in the main process, which is outside the run's network. Each worker has its own."""
    raise ConnectionRefusedError(f"{address}:{port} cannot be reached before the servers start")
