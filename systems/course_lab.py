"""`CourseLab`: the settings that only the course kits pass to `store`."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class CourseLab:
    """Marks a `store` as declared by a course kit. `splitbrain new` writes it into the kit's settings.

    The kit's client and declaration are known to be right. A store that serves nothing is therefore a liveness
    violation, and reports give no advice about the declaration.

    Args:
        framework: Patterns for the source files of the course's framework and the kit, such as `"labrpc/*"`. Each
            matches the end of a path. Reports leave out this code.
        churn_share: The work that a search spends on quorum churn, relative to random faults.
        suspension_share: The same for thread suspension. Crash points get none, because only the kit writes files.
    """

    framework: tuple[str, ...] = ()
    churn_share: float = 6
    suspension_share: float = 0.5
