"""Keeps the user's own commands on the cluster that they reached at the start of the run.

Docker and kubectl read their current context from a file at each call, and the user may change it at any time.
"""

import json
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile

import msgspec


class Contexts(msgspec.Struct, frozen=True):
    """The current contexts in the files of the two tools; "" where none is known."""

    docker: str = ""
    kubectl: str = ""


def current_contexts(environment: Mapping[str, str]) -> Contexts:
    """The contexts that a command with these variables would use now."""
    return Contexts(_docker_context(environment), _kubectl_context(environment))


def with_pinned_contexts(environment: Mapping[str, str], contexts: Contexts, directory: Path) -> dict[str, str]:
    """Return the environment, with overrides for the contexts that have changed. May write into `directory`."""
    now = current_contexts(environment)
    variables = dict(environment)
    if contexts.docker not in ("", now.docker):
        variables["DOCKER_CONTEXT"] = contexts.docker
    if contexts.kubectl not in ("", now.kubectl) and directory.exists():
        first = directory / "kubeconfig"  # of several files, the first that has a current context decides
        with NamedTemporaryFile("w", dir=directory, delete=False) as file:  # other commands may be reading `first`
            file.write(f"current-context: {json.dumps(contexts.kubectl)}\n")
        os.replace(file.name, first)
        variables["KUBECONFIG"] = os.pathsep.join((str(first), *_kubeconfigs(environment)))
    return variables


def _docker_context(environment: Mapping[str, str]) -> str:
    if environment.get("DOCKER_HOST") or environment.get("DOCKER_CONTEXT"):
        return ""
    file = Path(environment.get("DOCKER_CONFIG") or os.path.expanduser("~/.docker"), "config.json")
    with suppress(OSError, ValueError):
        return str(json.loads(file.read_bytes()).get("currentContext") or "default")
    return "default"


def _kubectl_context(environment: Mapping[str, str]) -> str:
    for file in _kubeconfigs(environment):
        with suppress(OSError, ValueError):
            if found := re.search(r"""(?m)(?:^|")current-context"?: *["']?([^"'\s]+)""", Path(file).read_text()):
                return found[1]
    return ""


def _kubeconfigs(environment: Mapping[str, str]) -> list[str]:
    return (environment.get("KUBECONFIG") or os.path.expanduser("~/.kube/config")).split(os.pathsep)
