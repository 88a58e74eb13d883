"""Passes knobs to the replicas of the bundled stores.

Each knob is a class attribute of the replica, so the constructors of servers and planted bugs need not forward it.
"""

from collections.abc import Mapping
from functools import partial
from typing import Any


def with_replica_knobs(make_server: partial[Any], knobs: Mapping[str, int]) -> partial[Any]:
    """Return a constructor like `make_server` that also sets the knobs on the server's `replica`."""
    factory = _ServerFactory(make_server.func, *make_server.args, **make_server.keywords)
    factory.knobs = knobs
    return factory


class _ServerFactory(partial[Any]):
    """A `partial`, because branch coverage finds the server's class in `func`."""

    knobs: Mapping[str, int]

    def __call__(self, /, *args: Any, **keywords: Any) -> Any:
        server = super().__call__(*args, **keywords)
        for name, value in self.knobs.items():
            if getattr(server.replica, name) != value:  # Defaults stay out of the state that traces show.
                setattr(server.replica, name, value)
        return server
