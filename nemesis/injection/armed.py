"""A fault that waits for a trigger."""

from ..fault import Fault, Trigger


class ArmedFault:
    """A fault that waits for a trigger to start it or, if `ends` is true, to end it."""

    def __init__(self, fault: Fault, trigger: Trigger, ends: bool) -> None:
        self.fault = fault
        self.trigger = trigger
        self.ends = ends
        self.match_count = 0  # The matching events so far, which the injector compares with `trigger.n`.
