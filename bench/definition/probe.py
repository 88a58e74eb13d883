"""`Probe` describes the command of another tool whose effect on a running cluster is tested."""

import msgspec


class Probe(msgspec.Struct, frozen=True, kw_only=True):
    """Clients work for `before` nanoseconds, then while `command` runs, and for `after` nanoseconds after its end.

    `undo` is a shell command that runs after that, or "". In both commands `{password}` stands for the password.
    """

    command: tuple[str, ...]
    undo: str = ""
    before: int
    after: int
