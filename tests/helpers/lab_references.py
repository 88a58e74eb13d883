"""The bundled systems as solutions of the labs: as systems in this process, and as folders for the sandbox.

The attributes that are named after the parts have no monitors, so that only the cases can find their planted bugs.
"""

import re
from dataclasses import replace
from functools import partial
from importlib.util import find_spec, resolve_name
from pathlib import Path
from typing import Any

from splitbrain import Deployment, System
from splitbrain.bench.definition import catalogue
from splitbrain.bench.labs import handouts
from splitbrain.bench.labs.catalogue import TEMPLATES, bundled
from splitbrain.bench.labs.lab import LABS, numbered
from splitbrain.systems.paxos.agreement import Agreement
from splitbrain.systems.primary_backup import messages


def _given(lab: str) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": "given"}
    exec((TEMPLATES / lab / "given.py").read_text(), names)
    return names


_VIEWS, _PAXOS = _given("primary_backup"), _given("paxos")
_VIEWS |= {name: getattr(messages, name) for name in ("GetView", "Incarnation", "Ping", "ViewReply")}
_Peer = type("Peer", (Agreement, _PAXOS["BasePeer"]), {})


def _view_service(servers: int, bug: str | None) -> Deployment:
    return replace(catalogue.system("primary_backup").deploy(0, bug), client=_VIEWS["Pinger"])


def _paxos_log(servers: int, bug: str | None) -> Deployment:
    names = numbered("s", servers)
    return Deployment(
        dict.fromkeys(names, partial(_Peer, names)), dict.fromkeys(names, "server"), _PAXOS["Application"]
    )


_BARE: dict[str, System] = {lab: replace(catalogue.system(lab), monitors=()) for lab in LABS}
globals().update(_BARE)
_WITHOUT_SERVERS = replace(_BARE["primary_backup"].fault_model, groups={})
view_service = replace(_BARE["primary_backup"], deploy=_view_service, fault_model=_WITHOUT_SERVERS)
paxos_log = replace(_BARE["paxos"], deploy=_paxos_log, fault_model=_BARE["raft"].fault_model)

_MASTER = """
from .sharded.configuration import FIRST, after
from .sharded.master import MasterServer
class Master(MasterServer):
    def __init__(self, peers, groups):
        one = after(FIRST, "join", ("g1", groups["g1"]))
        super().__init__(peers, [FIRST, one, after(one, "join", ("g2", groups["g2"]))])
"""
_SOLUTIONS = {
    "ping_pong": "from .ping_pong.nodes import Client, Server",
    "exactly_once": "from .exactly_once.client import Client\nfrom .exactly_once.server import Server",
    "primary_backup": """
import given
from .primary_backup.client import Client
from .primary_backup.messages import GetView, Incarnation, Ping, ViewReply
from .primary_backup.server import Server
from .primary_backup.view_service import ViewService
given.GetView, given.Incarnation, given.Ping, given.ViewReply = GetView, Incarnation, Ping, ViewReply""",
    "paxos": """
from given import BasePeer
from .key_value import KeyValueClient as Client
from .paxos.agreement import Agreement
from .paxos.server import Server
class Peer(Agreement, BasePeer): pass""",
    "raft": "from .key_value import KeyValueClient as Client\nfrom .raft.server import Server",
    "sharded": f"""{_MASTER}
from .sharded.client import ShardClient as Client
from .sharded.server import GroupServer as Server""",
    "transactions": f"""{_MASTER}
from .transactions.client import TransactionClient as Client
from .transactions.server import TransactionServer as Server""",
}


def write_solution(lab: str, folder: Path, more: str = "") -> Path:
    """Start the lab in the folder, and copy the reference into it as flat modules. `more` is added to solution.py."""

    def flat(module: str) -> str:
        if module.endswith((".node", ".event", ".operation")):
            return "splitbrain"
        name, spec = module.replace(".", "_"), find_spec(module)
        assert spec is not None
        if not (folder / f"{name}.py").exists():
            copy(name, Path(str(spec.origin)).read_text(), str(spec.parent))
        return name

    def copy(name: str, text: str, package: str) -> None:
        text = re.sub(
            r"from (\.\S+) import messages as",
            lambda m: f"import {flat(resolve_name(f'{m[1]}.messages', package))} as",
            text,
        )
        of_splitbrain = r"from ((?:splitbrain)?\.\S+) import"
        text = re.sub(of_splitbrain, lambda m: f"from {flat(resolve_name(m[1], package))} import", text)
        (folder / f"{name}.py").write_text(text)

    handouts.start(bundled(lab), folder)
    copy("solution", f"{_SOLUTIONS[lab]}\n{more}\n", "splitbrain.systems")
    return folder
