"""A student's folder as a system: `PART@FOLDER` runs in the sandbox, and `unconfined:PART@FOLDER` in this process."""

import os
import re
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from ...errors import UsageError
from ...support.units import SECOND
from ...systems.system import Deployment, FaultModel, System, Tolerance, everyone
from .lab import LABS, Constructor, Part, cases_of
from .sources import Importer, node_class, read_sources


def system_of(name: str) -> System:
    """The system with a name of one of the two forms. Raises UsageError if there is no such part or solution."""
    head, _, folder = name.partition("@")
    wanted = head.removeprefix("unconfined:")
    found = next(((lab, each.part) for lab in LABS for each in cases_of(lab) if each.part.name == wanted), None)
    if found is None:
        raise UsageError(f"{name}: there is no lab {wanted!r}: choose from {', '.join(LABS)}")
    lab, part = found
    folder = re.sub(r"\\u(dc[89a-f][0-9a-f])", lambda found: chr(int(found[1], 16)), folder)  # bytes that are no UTF-8
    sources = read_sources(Path(folder), lab)
    return System(
        name=name,
        summary=f"a solution of the lab {lab}",
        deploy=lambda servers, bug: _deploy(part, servers, sources, confined=head == wanted),
        fault_model=FaultModel(
            {"server": Tolerance(kill=everyone, pause=everyone)}, None, "see the handout", failover=SECOND
        ),
        workloads=(part.workload,) if part.workload else (),
        servers=part.servers,
    )


def _deploy(part: Part, count: int, sources: Mapping[str, bytes], *, confined: bool) -> Deployment:
    sandbox = None
    if not confined:
        for name in sources:
            if isinstance(getattr(sys.modules.get(name), "__loader__", None), Importer):
                del sys.modules[name]
        sys.meta_path[:] = [Importer(sources), *(each for each in sys.meta_path if not isinstance(each, Importer))]
    elif os.name != "posix":
        raise UsageError("the labs need Linux or macOS: on Windows use WSL")
    else:
        from .sandbox.proxies import Proxy, Sandbox  # which Windows cannot import

        sandbox = Sandbox(sources)

    def maker(constructor: Constructor, *, client: bool) -> Callable[[], Any]:
        kind, arguments = constructor
        if sandbox is None:
            return partial(node_class(kind, client=client), *arguments)
        return partial(Proxy, sandbox, kind, arguments, client=client)

    servers, client = part.layout(count)
    return Deployment(
        servers={name: maker(each, client=False) for name, each in servers.items()},
        groups={name: "view-service" if kind == "ViewService" else "server" for name, (kind, _) in servers.items()},
        client=maker(client, client=True),
        platform=sandbox,
    )
