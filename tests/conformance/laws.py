"""The laws that every target must obey. Each derives a history from an `Example`, and forbids one verdict for it.

A law returns early where it does not apply. "Unknown" breaks none, so the tests also require a share of valid verdicts.
"""

import json

from msgspec.structs import replace

from splitbrain.checkers.models import Model

from .brute_force import is_linearizable
from .recorder import FIRST_VALUE
from .routes import through_anonymous_records
from .specifications import containers, registers

UNUSED_VALUE = 900_000
OTHER_PROCESS = 50_000

_OPPOSITE = {"valid": "invalid", "invalid": "valid"}
_INITIAL_VALUES = {
    registers.CAS_REGISTER: [UNUSED_VALUE, ""],
    registers.REGISTER: [UNUSED_VALUE],
    registers.INCREMENTS: [50],
    registers.COUNTER: [50],
    containers.SET: [(UNUSED_VALUE,)],
    containers.QUEUE: [(UNUSED_VALUE,)],
    containers.UNORDERED_QUEUE: [(UNUSED_VALUE,)],
}
_LEVELS_THAT_READ_OWN_WRITES = {
    "read-your-writes",
    "session-guarantees",
    "causal",
    "sequential",
    "strong-session-read-atomic",
    "strong-session-snapshot-isolation",
    "strong-session-serializable",
}
_CAUSAL_WORKLOADS = {"workload:causal", "workload:eventual"}
_LEVELS_THAT_READ_ALL_WRITES = {None, "linearizable", "strong-snapshot-isolation", "strict-serializable"}


def correct_history(example):
    """A history of an atomic store is never invalid."""
    example.forbid("invalid", example.calls)


def lost_response(example):
    """Losing a response never makes a correct history invalid."""
    # Only a client's last call can lose it, because the client would otherwise continue as another process.
    last_calls = {call.process: call for call in example.calls}
    call = example.random.choice(list(last_calls.values()))
    example.forbid("invalid", _with_change(example.calls, call, outcome="info", output=None))


def initial_value(example):
    """A store may start with the declared initial value."""
    for initial in _INITIAL_VALUES.get(example.specification, ()):
        recorder = example.new_recorder()
        recorder.states.update(dict.fromkeys(recorder.keys, initial))
        recorder.run_clients()
        example.forbid("invalid", recorder.finish(), replace(example.options, initial=json.dumps(initial)))


def anonymous_clients(example):
    """Omitting the clients never makes a correct history invalid."""
    if example.profile.name == "plain":
        example.forbid("invalid", example.calls, route=through_anonymous_records)


def only_acknowledgements(example):
    """A history whose reads all timed out is never valid, unless its writes have results."""
    if example.specification.write is None or example.profile.name != "plain":
        return
    recorder = example.new_recorder()
    recorder.send(example.specification.write(recorder.new_value()), recorder.keys[0])
    write, *reads = recorder.finish()
    if write.output is None:
        example.forbid("valid", [write, *(read._replace(outcome="info", output=None) for read in reads)])


def stuck_counter(example):
    """Increments that all return the same sum are never valid, whatever was read before them or from another key."""
    if example.specification is not registers.SUMMING_COUNTER:
        return
    for read_key in ("x", "y"):
        recorder = example.new_recorder()
        recorder.send(("add", 9), read_key)
        recorder.send(("read", None), read_key)
        total = recorder.states["x"]
        for _ in range(6):
            recorder.send(("inc", None), "x")
            recorder.states["x"] = total
        add, read, *others = recorder.finish()
        increments = [call for call in others if call.f == "inc"]
        example.forbid("valid", [add._replace(output=None), read, *increments])


def invented_value(example):
    """A response with a value that was never written is never valid."""
    reads = [call for call in example.calls if _has_value(call.output) and not _has_value(call.input)]
    if not reads or not example.specification.has_opaque_values:
        return
    read = example.random.choice(reads)
    invented = _map_values(read.output, lambda value: value + UNUSED_VALUE)
    example.forbid("valid", _with_change(example.calls, read, output=invented))


def all_data_lost(example):
    """A store that is empty after an acknowledged write is never valid."""
    # Weaker levels may order the final reads first, and an operation that timed out may have removed the data.
    if example.options.level not in _LEVELS_THAT_READ_ALL_WRITES or example.profile.fault_rate:
        return
    if example.specification.write is None:
        return
    recorder = example.new_recorder()
    recorder.run_clients()
    recorder.send(example.specification.write(UNUSED_VALUE), recorder.keys[0])
    recorder.states.clear()
    example.forbid("valid", recorder.finish())


def own_write_lost_after_timeout(example):
    """A timeout does not excuse a client that then misses its own acknowledged write."""
    write = example.specification.write
    if example.options.level not in _LEVELS_THAT_READ_OWN_WRITES or not example.profile.reuses_processes or not write:
        return
    recorder = example.new_recorder()
    recorder.send(write(recorder.new_value()), recorder.keys[0], process=0)
    recorder.send(write(recorder.new_value()), recorder.keys[0], process=0, outcome="info")
    recorder.states.clear()
    example.forbid("valid", recorder.finish(process=0))


def own_write_missed_once(example):
    """A causal store that converges must still show a client its write, even if the file obscures the session."""
    if example.target.subject not in _CAUSAL_WORKLOADS or not example.profile.reuses_processes:
        return
    recorder = example.new_recorder()
    write = example.specification.write
    recorder.send(write(recorder.new_value()), "x", process=0)
    recorder.send(write(recorder.new_value()), "x", process=0, outcome="info")
    recorder.send(("read", None), "x", process=0)
    calls = recorder.finish()
    stale = _with_change(calls, calls[2], output=None)
    options = replace(example.options, fields="input=in")  # Otherwise the inputs of the final reads are ambiguous.
    for route in (example.route, through_anonymous_records):
        example.forbid("valid", stale, options, route)


def brute_force(example):
    """A mutated history is not invalid if it is linearizable. Otherwise, an exact target does not accept it."""
    if is_linearizable(example.specification, example.mutant):
        example.forbid("invalid", example.mutant)
    elif example.target.is_exact:
        example.forbid("valid", example.mutant)


def renaming(example):
    """The verdict does not depend on the names of clients, keys and values, or on the clock's origin."""

    def rename(value):
        return f"v{UNUSED_VALUE - value}" if example.specification.has_opaque_values else value

    is_clock = example.calls[0].f == "time"
    shift = 0 if is_clock else 10**12
    renamed = [
        call._replace(
            process=OTHER_PROCESS - call.process,
            key=f"k{call.key}" if _has_separate_keys(example) else call.key,
            input=_map_values(call.input, rename),
            output=_map_values(call.output, rename),
            start=call.start + shift,
            end=call.end + shift,
        )
        for call in example.mutant
    ]
    _require_same_verdict(example, renamed)


def unrelated_key(example):
    """Correct operations of other clients on other keys do not change the verdict."""
    if _has_separate_keys(example):
        others = [call._replace(process=call.process + OTHER_PROCESS, key=f"k{call.key}") for call in example.calls]
        _require_same_verdict(example, sorted(example.mutant + others, key=lambda call: call.start))


def other_engine(example):
    """The general engines agree with the default choice."""
    if isinstance(example.options.chosen, Model) and example.options.level is None:
        engine = example.random.choice(("search", "porcupine"))
        _require_same_verdict(example, example.mutant, replace(example.options, engine=engine))


def strongest_level(example):
    """A history that violates any level also violates the strongest one."""
    if example.options.level is not None and example.mutant_verdict == "invalid":
        level = "linearizable" if example.options.chosen else "strict-serializable"
        example.forbid("valid", example.mutant, replace(example.options, level=level))


LAWS_FOR_ANY_LENGTH = (correct_history, invented_value)
LAWS = (
    *LAWS_FOR_ANY_LENGTH,
    lost_response,
    initial_value,
    anonymous_clients,
    only_acknowledgements,
    stuck_counter,
    all_data_lost,
    own_write_lost_after_timeout,
    own_write_missed_once,
    brute_force,
    renaming,
    unrelated_key,
    other_engine,
    strongest_level,
)


def mutated(calls, random):
    """Give one call the response to an equal request, or else report it as failed. The result may still be correct."""
    succeeded = [call for call in calls if call.outcome == "ok"]
    call = random.choice(succeeded or calls)
    equal_requests = [other for other in succeeded if (other.f, repr(other.input)) == (call.f, repr(call.input))]
    other_outputs = [other.output for other in equal_requests if other.output != call.output]
    if other_outputs:
        return _with_change(calls, call, output=random.choice(other_outputs))
    return _with_change(calls, call, outcome="fail", output=None)


def _require_same_verdict(example, calls, options=None):
    if example.mutant_verdict in _OPPOSITE:
        example.forbid(_OPPOSITE[example.mutant_verdict], calls, options)


def _has_separate_keys(example):
    return example.specification.has_keys and not example.specification.shares_state


def _with_change(calls, changed, **fields):
    return [call._replace(**fields) if call is changed else call for call in calls]


def _map_values(data, convert):
    """Convert each written value within an input or output."""
    if isinstance(data, tuple):
        return tuple(_map_values(part, convert) for part in data)
    return convert(data) if type(data) is int and data >= FIRST_VALUE else data


def _has_value(data):
    return _map_values(data, str) != data
