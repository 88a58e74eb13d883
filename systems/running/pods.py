"""Queries kubectl for its context, and for whether deleted pods would be recreated. Nothing here changes a pod.

A *recipe* is the user's kubectl command, such as `kubectl -n shop`, and a *target* names a node's pod.
"""

import json
import re
import shlex
from collections.abc import Mapping
from pathlib import Path

from ..cluster import Risk
from .engine import SHELL, output_of


def pinning_options(recipe: str, directory: Path) -> str:
    """Return the options that pin the recipe to its current context and namespace. Raises UsageError."""
    # The second argument is an error to ignore: kubectl fails if no current context is set.
    output = output_of((*SHELL, f"{recipe} config view --minify --output=json"), "current-context", cwd=directory)
    contexts = json.loads(output or "{}").get("contexts")
    if not contexts:  # as inside a pod
        return ""
    options = []
    if not re.search(r"\s--context[\s=]", recipe):
        options.append(f"--context={contexts[0]['name']}")
    # Look only after `kubectl`, because `sudo -n` and `ssh -n` mean something else.
    if not re.search(r"\s(-n|--namespace)", recipe.rpartition("kubectl")[2]):
        options.append(f"--namespace={contexts[0]['context'].get('namespace', 'default')}")
    return shlex.join(options)


def pod_risk(access: Mapping[str, tuple[str, str]], directory: Path) -> Risk:
    """Return the risk of deleting the pods. `access` maps each node to its recipe and target. Raises UsageError."""
    for node, (recipe, target) in access.items():
        pod = json.loads(output_of((*SHELL, f"{recipe} get pod {target} --output=json"), cwd=directory))
        if pod.get("kind") == "Pod" and not pod["metadata"].get("ownerReferences"):
            return Risk(f"the pod of {node} has no owner, so a kill would delete it permanently", is_certain=True)
    return Risk("a deleted pod loses all files that are not on a persistent volume")
