"""The two ways into the network namespace of a container: `nsenter` for root, and a helper container for all."""

import os
from typing import Final

from splitbrain.systems.running.engine import Container

from .helper_image import system_program

HELPER_PRIVILEGES: Final = ("--user=0", "--cap-drop=ALL", "--cap-add=NET_ADMIN", "--cap-add=NET_RAW")


def namespace(container: Container) -> str:
    """Return the path of the container's network namespace. Unlike a pid, it is never reused."""
    return str(container.described["NetworkSettings"].get("SandboxKey", ""))  # From `docker inspect`.


def nsenter(container: Container) -> tuple[str, ...]:
    """Return the command prefix that runs a local program in the container's network, or () if impossible."""
    # The program to run is usually this machine's `nft`, so that must be installed too.
    is_possible = os.geteuid() == 0 and os.path.exists(namespace(container)) and system_program("nft")
    program = system_program("nsenter") if is_possible else ""
    return (program, f"--net={namespace(container)}") if program else ()


def helper_options(container: Container) -> tuple[str, ...]:
    """The options of `docker run` for a helper that may change the rules in the container's network."""
    return (f"--network=container:{container.id}", *HELPER_PRIVILEGES)
