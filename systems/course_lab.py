"""`CourseLab`: the settings that only the course kits pass to `store`."""

from dataclasses import dataclass

from splitbrain.errors import UsageError


@dataclass(frozen=True, kw_only=True)
class CourseLab:
    """Marks a `store` as declared by a course kit. `splitbrain new` writes it into the kit's settings.

    The kit's client and declaration are known to be right. A store that serves nothing is therefore a liveness
    violation, and reports give no advice about the declaration.

    Args:
        framework: Patterns for the source files of the course's framework and the kit, such as `"labrpc/*"`. Each
            matches the end of a path. Reports leave out this code.
        reports_roles: Whether the hosts report each change of their role, so that faults can target the leader.
        partitions_reject: Whether every simulated partition rejects connections, even in a written schedule.
        replaces_clients: Whether a timeout kills the client. Otherwise it keeps retrying, and its next request waits.
        unfinished: The parts of the lab that are not tested, such as `"snapshots"`. A pass names them in a caveat.
        churn_share: The work that a search spends on walks, relative to random faults.
        suspension_share: The same for thread suspension. Crash points get none, because only the kit writes files.
    """

    framework: tuple[str, ...] = ()
    reports_roles: bool = False
    partitions_reject: bool = False
    replaces_clients: bool = True
    unfinished: tuple[str, ...] = ()
    churn_share: float = 6
    suspension_share: float = 0.5

    def __post_init__(self) -> None:
        for name in ("churn_share", "suspension_share"):
            if not (isinstance(share := getattr(self, name), int | float) and share >= 0):
                raise UsageError(f"CourseLab: {name} is {share!r}: expected a number of at least 0")
