"""Starts PySyncObj servers and reads their state."""

import importlib.util
from collections.abc import Mapping, Sequence

from splitbrain.errors import UsageError
from splitbrain.support.installation import install_command
from splitbrain.support.module_path import PYTHON, child_variables

from ...database import Adapter, Connection, Program, Site
from ..declare import describe_divergence
from .connection import CLIENT_PORT, PEER_PORT, Client, query_local_state


class PySyncObj(Adapter):
    """The adapter for a PySyncObj cluster. Without a journal, a killed server loses its state."""

    programs: Mapping[str, Program] = frozendict()

    ports = (CLIENT_PORT, PEER_PORT)

    def prepare(self, site: Site) -> None:
        if importlib.util.find_spec("pysyncobj") is None:
            raise UsageError(f"pysyncobj is not installed: {install_command('pysyncobj')}")

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        members = [f"{one.address}:{PEER_PORT}" for one in (site, *site.others)]
        journal = str(site.directory / "journal") if site.options.get("journal") == "yes" else ""
        module = f"{__package__}.program"
        return [[*PYTHON, "-m", module, site.address, str(CLIENT_PORT), journal, *members]]

    def environment(self, site: Site) -> Mapping[str, str]:
        return child_variables()

    def ready(self, site: Site) -> bool:
        return self.role(site) != ""

    def role(self, site: Site) -> str:
        return str(query_local_state(site, "role"))

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") != "local"

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Compare the registers, and the set, which a read without a key returns."""
        keys = (None, *sites[0].keys)
        return describe_divergence(sites, lambda site: tuple(query_local_state(site, "read", key) for key in keys))
