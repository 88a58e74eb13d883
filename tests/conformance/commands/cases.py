"""The systems of this suite, and the result that each must get.

A *trigger* is a timer of ten minutes, a large value, or more keys, clients or servers than the default. The *reaction*
of a triggered system is to `lose` a write, `hang`, `refuse` it with an error, `exit`, or crash. With the timer, `lose`
is a TTL, and `exit` is a server whose lease has ended. `repeat` applies an append twice.
"""

from typing import NamedTuple

from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS, VALID


class Case(NamedTuple):
    kind: str
    trigger: str
    reaction: str
    exit_code: int
    name: str = ""
    """The name of the failure, or the reason code of an inconclusive run. Names that contain it match too."""
    expiry: bool | None = None

    def __str__(self):
        declared = "" if self.expiry is None else f", expiry={self.expiry}"
        return f"{self.kind}, {self.trigger}, {self.reaction}{declared}"

    @property
    def may_pass_after_failure(self):
        is_refusal = self.reaction == "refuse" or (self.trigger, self.reaction) == ("servers", "exit")
        return is_refusal or self.expiry is True


CASES = (
    Case("external", "timer", "none", VALID),
    Case("external", "timer", "segfault", INVALID, "crash: SIGSEGV"),
    Case("external", "timer", "divide", INVALID, "crash: SIGFPE", expiry=True),
    Case("external", "timer", "lose", NOT_A_PASS, "skipped-time"),
    Case("external", "timer", "lose", INVALID, "lost write", expiry=False),
    Case("external", "timer", "lose", VALID, expiry=True),
    Case("external", "timer", "exit", NOT_A_PASS, "skipped-time"),
    Case("external", "timer", "exit", VALID, expiry=True),
    Case("external", "timer", "abort", INVALID, "crash: SIGABRT", expiry=False),
    Case("external", "value", "segfault", INVALID, "crash: SIGSEGV"),
    Case("external", "value", "abort", NOT_A_PASS, "large-values"),
    Case("external", "value", "lose", NOT_A_PASS, "large-values"),
    Case("external", "value", "hang", NOT_A_PASS, "large-values"),
    Case("external", "value", "refuse", VALID),
    Case("external", "keys", "lose", INVALID, "lost write"),
    Case("external", "keys", "segfault", INVALID, "crash: SIGSEGV"),
    Case("external", "keys", "abort", NOT_A_PASS, "chosen-size"),
    Case("external", "keys", "refuse", VALID),
    Case("external", "servers", "segfault", INVALID, "crash: SIGSEGV"),
    Case("external", "servers", "abort", NOT_A_PASS, "chosen-size"),
    Case("external", "servers", "exit", VALID),
    Case("nodes", "keys", "lose", INVALID, "lost write"),
    Case("nodes", "keys", "raise", NOT_A_PASS, "chosen-size"),
    Case("nodes", "keys", "hang", NOT_A_PASS, "chosen-size"),
    Case("nodes", "keys", "refuse", VALID),
    Case("nodes", "clients", "lose", INVALID, "lost write"),
    Case("nodes", "clients", "raise", NOT_A_PASS, "chosen-size"),
    Case("nodes", "servers", "lose", NOT_A_PASS, "chosen-size"),
    Case("nodes", "servers", "hang", NOT_A_PASS, "chosen-size"),
    Case("nodes", "none", "none", VALID),
    Case("external", "timer", "repeat", INVALID, "duplicate append", expiry=False),
)
