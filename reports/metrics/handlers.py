"""Records which message handlers of Python nodes were never reached."""

from typing import Final

from msgspec import Struct

MAX_LISTED: Final = 6
KNOB_ADVICE: Final = "; if a threshold guards that code, let a splitbrain.Knob lower it"


class HandlerCoverage(Struct, frozen=True, omit_defaults=True):
    """The handlers of one or more runs, by sorted names such as `Server.on_Install`. `a | b` combines runs.

    Attributes:
        reached: The handlers that may have run.
        unreached: The others, whose message was never sent to their nodes.
    """

    reached: tuple[str, ...] = ()
    unreached: tuple[str, ...] = ()

    @classmethod
    def of(cls, handlers: set[str], reached: set[str]) -> HandlerCoverage:
        return cls(tuple(sorted(reached)), tuple(sorted(handlers - reached)))

    def __or__(self, other: HandlerCoverage) -> HandlerCoverage:
        return self.of({*self.unreached, *other.unreached}, {*self.reached, *other.reached})

    def __sub__(self, earlier: HandlerCoverage) -> HandlerCoverage:
        """Return the part that would change `earlier` if it were added."""
        new_handlers = {*self.unreached} - {*earlier.reached, *earlier.unreached}
        return self.of(new_handlers, {*self.reached} - {*earlier.reached})

    @property
    def sentence(self) -> str:
        """Lists the unreached handlers. There must be at least one."""
        names = ", ".join(self.unreached[:MAX_LISTED])
        more = f" and {len(self.unreached) - MAX_LISTED} more" if len(self.unreached) > MAX_LISTED else ""
        return f"no message reached {names}{more}"
