"""Names the differences between the containers of a cluster before a run and after it."""

from collections.abc import Iterator

import msgspec


class ContainerState(msgspec.Struct, frozen=True, kw_only=True):
    """A container at one time. `addresses` include published ports. Firewall `rules` are None if unreadable.

    A pause or a start leaves a container's `health` stale until its next check. It `fails` only if a check has failed.
    """

    id: str
    status: str
    addresses: tuple[str, ...] = ()
    health: str = ""
    fails: bool = False
    rules: tuple[str, ...] | None = None


class Difference(msgspec.Struct, frozen=True):
    """A described difference. `is_fault` means that a server is still affected; otherwise there is nothing to undo."""

    text: str
    is_fault: bool = False


def differences_of(
    name: str, before: ContainerState, after: ContainerState, *, is_server: bool
) -> Iterator[Difference]:
    """Yield one container's differences. Status and health changes are faults only for a server, not for a job."""
    if after.status != before.status:
        yield Difference(f"{name} is {after.status}, but was {before.status}", is_server and after.status != "running")
        return
    if after.id != before.id:
        yield Difference(f"{name} is a different container ({after.id}, previously {before.id})")
    if after.addresses != before.addresses:
        yield Difference(f"{name} is at {' and '.join(after.addresses)}, but was at {' and '.join(before.addresses)}")
    if is_less_healthy(before, after) and after.fails:
        yield Difference(f"{name} fails its health check, but was healthy", is_server)
    elif is_less_healthy(before, after):
        yield Difference(f"{name} is marked as {after.health} until its next health check")
    if before.rules is not None and after.rules is not None:
        yield from (
            Difference(f"{name} has the new rule {rule}", True) for rule in after.rules if rule not in before.rules
        )
        yield from (Difference(f"{name} has lost the rule {rule}") for rule in before.rules if rule not in after.rules)


def is_less_healthy(before: ContainerState, after: ContainerState) -> bool:
    """Whether a container that was healthy runs, and is not healthy."""
    return before.health == "healthy" and after.status == "running" and after.health not in ("healthy", "")
