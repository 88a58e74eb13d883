"""A student's folder as a system.

`PART@FOLDER` runs in the sandbox. `trusted:PART@FOLDER` makes the same runs in this process, and
`unconfined:PART@FOLDER` has bare nodes for a search. `lab:PATH:` before the part names a teacher's own lab.

For example, `trusted:raft@anna` is the part `raft` (one deployment within a lab), built from `anna/solution.py`.
"""

import os
import re
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import encodable
from splitbrain.support.units import SECOND
from splitbrain.systems.system import Deployment, FaultModel, System, Tolerance, everyone

from ..definition.catalogue import SOLUTION
from . import catalogue
from .catalogue import Lab
from .lab import LABS, Constructor, Part
from .sources import Importer, node_class, read_sources
from .trusted import TrustedNodeFactory, print_to_log
lazy from .sandbox.proxies import Proxy, Sandbox  # which Windows cannot import


def system_name(lab: Lab, part: Part, folder: Path, mode: str = "") -> str:
    """The name of a solution as a system. `mode` is "trusted", "unconfined", or "" for the sandbox."""
    mode_prefix = f"{mode}:" if mode else ""
    lab_prefix = f"lab:{quote(os.fsencode(lab.folder))}:" if lab.is_custom else ""
    return encodable(f"{mode_prefix}{lab_prefix}{part.name}@{folder}")


def system_of(name: str) -> System:
    """The system with such a name. Raises UsageError if there is no such part or solution."""
    parsed = SOLUTION.fullmatch(name)
    assert parsed is not None
    mode, lab_path, part_name, folder = parsed.groups("")
    labs = (
        [catalogue.from_folder(Path(unquote(lab_path, errors="surrogateescape")))]
        if lab_path
        else map(catalogue.bundled, LABS)
    )
    found = next(((lab, case.part) for lab in labs for case in lab.cases if case.part.name == part_name), None)
    if found is None:
        raise UsageError(f"{name}: there is no lab {part_name!r}: choose from {', '.join(LABS)}")
    lab, part = found

    # Restore non-UTF-8 bytes, which `encodable` escaped.
    folder = re.sub(r"\\u(dc[89a-f][0-9a-f])", lambda found: chr(int(found[1], 16)), folder)
    sources = read_sources(Path(folder), lab.provided_files)
    nodes, _ = part.layout(part.servers)
    has_servers = any(kind != "ViewService" for kind, _ in nodes.values())
    groups = {"server": Tolerance(kill=everyone, pause=everyone)} if has_servers else {}
    return System(
        name=name,
        summary=f"a solution of the lab {lab.name}",
        deploy=lambda servers, bug: _deploy(part, servers, sources, mode),
        fault_model=FaultModel(groups, None, "see the handout", failover=SECOND),
        workloads=(part.workload,) if part.workload else (),
        servers=part.servers,
    )


def _install_importer(sources: Mapping[str, bytes]) -> None:
    """Make the sources importable in this process, replacing any earlier solution."""
    for name in sources:
        if isinstance(getattr(sys.modules.get(name), "__loader__", None), Importer):
            del sys.modules[name]
    importer = Importer(sources, print_to_log)
    sys.meta_path[:] = [importer, *(finder for finder in sys.meta_path if not isinstance(finder, Importer))]


def _deploy(part: Part, count: int, sources: Mapping[str, bytes], mode: str) -> Deployment:
    sandbox = None
    if mode:
        _install_importer(sources)
    elif os.name != "posix":
        raise UsageError("the sandbox needs Linux or macOS: on Windows use `lab check --trusted`, or WSL")
    else:
        sandbox = Sandbox(sources)

    def maker(constructor: Constructor, *, client: bool) -> Callable[[], Any]:
        kind, arguments = constructor
        if sandbox is None:
            return (TrustedNodeFactory if mode == "trusted" else partial)(node_class(kind, client=client), *arguments)
        return partial(Proxy, sandbox, kind, arguments, client=client)

    servers, client = part.layout(count)
    return Deployment(
        servers={name: maker(server, client=False) for name, server in servers.items()},
        groups={name: "view-service" if kind == "ViewService" else "server" for name, (kind, _) in servers.items()},
        client=maker(client, client=True),
        platform=sandbox,
    )
