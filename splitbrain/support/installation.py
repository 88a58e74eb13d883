"""The command that adds a package to the environment in which Splitbrain is installed."""

import os
import sys

from . import shell
from .module_path import LIBRARIES_VARIABLE


def is_uploaded() -> bool:
    """Return whether this process runs on an SSH host, where Splitbrain is not installed."""
    return LIBRARIES_VARIABLE in os.environ


def install_command(requirement: str) -> str:
    """Return the install command. Plain `pip install` does not reach the environments of `uv tool` and pipx."""
    if is_uploaded():  # Debian and Ubuntu refuse pip outside a virtual environment.
        install = shell.join(["pip", "install", "msgspec", requirement])
        return f"{install} in a virtual environment on that host, and select its Python with --remote-python"
    if os.path.isfile(os.path.join(sys.prefix, "uv-receipt.toml")):
        return shell.join(["uv", "pip", "install", "--python", sys.executable, requirement])
    if os.path.isfile(os.path.join(sys.prefix, "pipx_metadata.json")):
        return shell.join(["pipx", "runpip", os.path.basename(sys.prefix), "install", requirement])
    return shell.join(["pip", "install", requirement])
