"""The responses that a contract allows, although the atomic implementation does not give them.

Each rule has the targets to which it applies. Like the specifications, the rules do not import Splitbrain.
"""

from fnmatch import fnmatch

_WEAK_READS = (
    *("sequential:*", "consistency:*", "isolation:*", "model:set-full/*"),
    *(f"workload:{name}/*" for name in ("stale_reads", "eventual", "causal", "read_committed", "*broadcast", "g_set")),
    *(f"workload:{name}/*" for name in ("*counter", "*kafka")),
)
_STRONG_READS = ("consistency:linearizable/*", "isolation:strict-serializable/*", "isolation:strong-snapshot*")
_STEPS = ("*/read-write", "*/list-append", "*/scans", "*/replicated")
_WRITES = ("w", "write", "append")
_RULES = []


def is_tolerated(damage):
    name, call = damage.target.name, damage.call
    return any(
        any(fnmatch(name, pattern) for pattern in patterns) and rule(name, call, call.output, damage.correct_response)
        for patterns, rule in _RULES
    )


def _rule(*patterns):
    return lambda rule: _RULES.append((patterns, rule))


def _omits(damaged, correct):
    """Whether the damaged response only lacks parts of the correct one."""
    if damaged is None or repr(damaged) == repr(correct):
        return True
    if not isinstance(damaged, tuple) or not isinstance(correct, tuple):
        return False
    remaining = iter(correct)
    return all(any(repr(item) == repr(other) for other in remaining) for item in damaged)


@_rule(*_WEAK_READS)
def stale_read(name, call, damaged, correct):
    """A weaker guarantee lets a read miss writes. The laws test whether it misses too many."""
    if any(fnmatch(name, pattern) for pattern in _STRONG_READS):
        return False
    if call.f == "cas":
        return name.startswith("consistency:") and damaged is False
    if call.f != "txn":
        return call.f in ("read", "get", "poll", "committed", "peek", "dequeue", "pop", "drain") and _omits(
            damaged, correct
        )
    return _has_steps(damaged, correct, _is_stale_step)


def _is_stale_step(step, right):
    f, _, result = step
    if f == "scan" and isinstance(result, tuple):  # A row that holds null is absent.
        result = tuple(row for row in result if not (isinstance(row, tuple) and row[1:] == (None,)))
    return f not in _WRITES and _omits(result, right[2])


@_rule(*_STEPS)
def optional_parts_of_steps(name, call, damaged, correct):
    """A step may have a version or omit a null result, and a transaction that only writes needs no response."""
    if damaged is None:
        return all(step[0] in _WRITES for step in correct)
    return _has_steps(
        damaged, correct, lambda step, right: repr(step[2]) == repr(right[2]) or (step[2], right[2]) == (None, ())
    )


def _has_steps(damaged, correct, is_result_allowed):
    if not isinstance(damaged, tuple) or len(damaged) != len(correct):
        return False
    if not all(isinstance(step, tuple) and 2 <= len(step) <= 4 for step in damaged):
        return False
    pairs = [((*step, None)[:3], right) for step, right in zip(damaged, correct, strict=True)]
    return all(step == right or (step[:2] == right[:2] and is_result_allowed(step, right)) for step, right in pairs)


@_rule("*/scans")
def scan_that_stops_early(name, call, damaged, correct):
    """A scan with a limit reports the range that it covered."""

    def is_narrower(step, right):
        match step, right:
            case ("scan", (str(low), str(high)), rows), ("scan", (lowest, highest), right_rows):
                return lowest <= low <= high <= highest and rows == right_rows
        return step == right

    return (
        isinstance(damaged, tuple)
        and len(damaged) == len(correct)
        and all(map(is_narrower, damaged, correct, strict=True))
    )


@_rule("*")
def unrecorded_result(name, call, damaged, correct):
    """The result of an update is optional, because not every client receives one."""
    updates = ("add", "inc", "decr", "remove", "put", "put-if", "create", "write", "swap", "acquire")
    return damaged is None and (call.f in updates or (call.f == "cas" and "versioned-register" in name and correct))


@_rule("*")
def null_for_nothing(name, call, damaged, correct):
    """Many clients return null for an empty list or text, a counter that holds 0, or a register without a version."""
    is_zero = "counter" in name and repr(correct) == "0"
    return damaged is None and (correct in ((), "", (0, None)) or is_zero)


@_rule("*")
def result_of_a_delete(name, call, damaged, correct):
    """Its meaning varies by store, so it is checked only where a field mapping declares one."""
    return call.f == "delete" and "change-stream" not in name


@_rule("*/objects", "*/versioned-register")
def unrecorded_part(name, call, damaged, correct):
    """A client may not receive the version, the tag or, as from a HEAD request, the content."""
    if call.f not in ("get", "read") or not isinstance(damaged, tuple) or not correct:
        return False
    first, second = correct
    return damaged == (None, second) or (damaged == (first, None) and call.f == "get")


@_rule("*:cas-register0/*")
def read_of_anything(name, call, damaged, correct):
    """In Knossos' data, a read of null matches any value."""
    return call.f == "read" and damaged is None


@_rule("*/objects", "*/ids", "*/fenced-*")
def value_of_the_systems_choice(name, call, damaged, correct):
    """Any tag and any new id will do, and so will a greater fencing token. The laws test their later use."""
    if call.f == "acquire":
        return type(damaged) is int and damaged > correct
    return call.f in ("generate", "put", "put-if", "create") and type(correct) is not bool and damaged is not None


@_rule("*/bank", "*/map-reduce")
def number_as_text(name, call, damaged, correct):
    """JSON turns account names into strings, and the results of MapReduce are texts."""
    if not isinstance(damaged, tuple) or not isinstance(correct, tuple):
        return False
    as_text = (lambda key, value: (str(key), value)) if "bank" in name else (lambda key, value: (key, str(value)))
    return len(damaged) == len(correct) and all(
        row in (right, as_text(*right)) for row, right in zip(damaged, correct, strict=True)
    )


@_rule("*/bank")
def empty_account(name, call, damaged, correct):
    """An account that holds nothing is as good as a missing one."""

    def funded(rows):
        return [row for row in rows if not (isinstance(row, tuple) and repr(row[1:]) == "(0,)")]

    return call.f == "read" and isinstance(damaged, tuple) and funded(damaged) == funded(correct)


@_rule("*:redelivery/*", "workload:queue/*")
def redelivery(name, call, damaged, correct):
    return call.f == "drain" and isinstance(damaged, tuple) and {*damaged} == {*correct}


@_rule("*/change-stream", "*/log")
def stream_that_lags(name, call, damaged, correct):
    """The remaining changes may arrive later."""
    is_stream = call.f in ("watch", "drain", "poll")
    return is_stream and (damaged is None or (isinstance(damaged, tuple) and damaged == correct[: len(damaged)]))


@_rule("*/jepsen-kafka")
def unrecorded_offsets(name, call, damaged, correct):
    """Jepsen's client may not learn a send's offset or a poll's result, and a poll may lag."""
    match correct:
        case [("send", log, (_, message))]:
            return damaged == (("send", log, (None, message)),)
        case [("poll", [(log, messages)])]:
            lagging = ((("poll", ((log, messages[:end]),)),) for end in range(len(messages)))
            if damaged in (*lagging, (("poll", ((log, None),)),)):
                return True
    return damaged in (None, (("poll",),), (("poll", None),), (("poll", ()),))


@_rule("*/clock")
def clock_with_another_error(name, call, damaged, correct):
    """A server chooses its error bound and its round."""
    match damaged:
        case (time, int(error)) | (time, int(error), int()):
            return time == correct[0] and (error >= correct[1] or damaged[1:] == correct[2:])
    return False


@_rule("*/snapshots")
def idle_channel(name, call, damaged, correct):
    """A snapshot need not list a channel without messages."""

    def is_idle(row):
        return isinstance(row, tuple) and repr(row[1:]) in ("(0,)", "((),)") and isinstance(row[0], str)

    def without_idle_channels(part):
        return (
            tuple(without_idle_channels(row) for row in part if not is_idle(row)) if isinstance(part, tuple) else part
        )

    return repr(without_idle_channels(damaged)) == repr(without_idle_channels(correct))


@_rule("*/sharded-store")
def other_servers(name, call, damaged, correct):
    """The deployment names a group's servers, so only two responses can contradict each other."""
    match damaged, correct:
        case (number, owners, [*groups]), (_, _, right_groups) if (number, owners) == correct[:2]:
            return [isinstance(group, tuple) and group[:1] for group in groups] == [group[:1] for group in right_groups]
    return False
