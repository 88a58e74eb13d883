"""Correct histories of one sequential client, and the variants in which one part of one response is damaged."""

from dataclasses import dataclass
from random import Random

from response_mutations import mutations

from .brute_force import is_linearizable
from .recorder import Profile, Recorder
from .specifications.specification import Call
from .tolerances import is_tolerated

REQUESTS = 7
_SEQUENTIAL = Profile("sequential", fault_rate=0)


@dataclass(frozen=True)
class Damage:
    """One damaged response. `calls` is the correct history, and `call` the damaged version of one of its calls."""

    target: object
    seed: int
    calls: list
    kind: str
    call: Call

    @property
    def damaged_calls(self):
        return [self.call if call.id == self.call.id else call for call in self.calls]

    @property
    def correct_response(self):
        return self.calls[self.call.id].output

    @property
    def is_allowed(self):
        """Whether the target's atomic implementation can give the damaged response, or its contract allows it."""
        return is_tolerated(self) or is_linearizable(self.target.specification, self.damaged_calls)

    def __str__(self):
        call, correct = self.call, self.correct_response
        request = f"call {call.id}, {call.f}({call.input!r})"
        return f"{self.target.name} seed={self.seed} {self.kind}: {request} → {call.output!r} instead of {correct!r}"


def sequential_history(specification, seed):
    recorder = Recorder(specification, _SEQUENTIAL, f"{specification.name} {seed}")
    key = recorder.keys[0]
    for _ in range(REQUESTS):
        recorder.send(specification.draw(recorder, recorder.states[specification.object_of(key)]), key, process=0)
    return recorder.finish(process=0)


def damages(target, seed, limit=None):
    """Return each damage to one history of the target, or a random sample of at most `limit`."""
    calls = sequential_history(target.specification, seed)
    found = [
        Damage(target, seed, calls, kind, call._replace(output=_frozen(response)))
        for call in calls
        if call.outcome == "ok"
        for kind, response in mutations(call.output)
    ]
    return found if limit is None else Random(f"{target.name} {seed}").sample(found, min(limit, len(found)))


def _frozen(response):
    return tuple(map(_frozen, response)) if isinstance(response, list | tuple) else response
