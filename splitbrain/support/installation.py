"""The command that adds a package to the environment in which Splitbrain is installed."""

import os
import sys

from . import shell


def install_command(requirement: str) -> str:
    """Return the install command. Plain `pip install` does not reach the environments of `uv tool` and pipx."""
    if os.path.isfile(os.path.join(sys.prefix, "uv-receipt.toml")):
        return shell.join(["uv", "pip", "install", "--python", sys.executable, requirement])
    if os.path.isfile(os.path.join(sys.prefix, "pipx_metadata.json")):
        return shell.join(["pipx", "runpip", os.path.basename(sys.prefix), "install", requirement])
    return shell.join(["pip", "install", requirement])
