"""Says how to allow the tracer, namespaces or proxies on a machine that forbids them.

An *obstacle* is the reason that a probe reports. One that contains "forbids" is a missing permission, and "ptrace" or
"namespace" in it says which. `root` lets tests supply their own /proc and container marker files.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

DOCKER_OPTIONS: Final = " ".join(f"--security-opt {name}=unconfined" for name in ("seccomp", "apparmor", "systempaths"))
UBUNTU_SYSCTL: Final = "kernel.apparmor_restrict_unprivileged_userns"
_KUBERNETES: Final = "run/secrets/kubernetes.io"
_SETTINGS: Final = (
    ("namespace", "user.max_user_namespaces", "0", "15000"),
    ("namespace", "kernel.unprivileged_userns_clone", "0", "1"),
    ("namespace", UBUNTU_SYSCTL, "1", "0"),
    ("ptrace", "kernel.yama.ptrace_scope", "2", "1"),
)
"""Rows of (keyword in the error, sysctl name, forbidding value, allowing value)."""


def remedy(obstacle: str, root: Path = Path("/")) -> str:
    """Return advice such as "run `sudo sysctl …`", or "" if the obstacle is not a missing permission."""
    if "forbids" not in obstacle:
        return ""
    if "ptrace" in obstacle and _read_sysctl(root, "kernel.yama.ptrace_scope") == "3":
        # The kernel does not allow lowering level 3 while it runs.
        return "set `kernel.yama.ptrace_scope=1` in /etc/sysctl.d, and restart the machine"

    assignments = [
        f"{name}={good}" for word, name, bad, good in _SETTINGS if word in obstacle and _read_sysctl(root, name) == bad
    ]
    sysctl = f"run `sudo sysctl {' '.join(assignments)}`" if assignments else ""
    if options := _options_of_container(root):
        if os.environ.get("GITLAB_CI"):  # Its runners cannot pass `systempaths`.
            return "use a GitLab runner with `privileged = true`, or a shell runner" + (sysctl and f", and {sysctl}")
        return f"start the container with `{options}`" + (sysctl and f", and on its host {sysctl}")

    in_docker = f"in Docker, start the container with `{DOCKER_OPTIONS}`"
    if "ptrace" in obstacle:
        return sysctl or f"do not run it under a debugger or strace; {in_docker}"
    return sysctl or f"on Ubuntu, run `sudo sysctl {UBUNTU_SYSCTL}=0`; {in_docker}"


def namespace_remedy() -> str:
    return remedy("forbids namespaces")


def proxy_remedy(root: Path = Path("/")) -> str:
    """Return the step that allows `pidfd_getfd`, with which real mode redirects connections to proxies."""
    if _read_sysctl(root, "kernel.yama.ptrace_scope") in ("2", "3"):
        return remedy("forbids ptrace", root)
    if (root / _KUBERNETES).exists():
        return "start the container with `securityContext: {capabilities: {add: [SYS_PTRACE]}}`"
    step = "start the container with `--cap-add SYS_PTRACE`"
    return step if _options_of_container(root) else f"use Linux 5.6 or later; in Docker, {step}"


def _options_of_container(root: Path) -> str:
    """Return the options that lift this container's restrictions, or "" outside a container."""
    if (root / _KUBERNETES).exists():
        return "securityContext: {privileged: true}"
    if (root / "run/.containerenv").exists():  # Podman
        return DOCKER_OPTIONS.replace("systempaths=unconfined", "unmask=ALL")
    return DOCKER_OPTIONS if (root / ".dockerenv").exists() else ""


def _read_sysctl(root: Path, name: str) -> str:
    with suppress(OSError):
        return (root / "proc/sys" / name.replace(".", "/")).read_text().strip()
    return ""
