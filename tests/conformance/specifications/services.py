"""Services that store no client data: ids, echoes, clocks, snapshots and MapReduce."""

from collections import defaultdict
from itertools import permutations
from random import Random

from .specification import Specification, new_value, no_input, one_of

CLOCK_ERROR_NS = 5_000
SERVERS = ("s1", "s2", "s3")


def id_generator(next_id, call):
    return next_id, next_id + 1


def echo(state, call):
    return call.input, state


def clock(state, call):
    """Return (time, maximum error, round). Half of the error is left for the rounding of recorded times."""
    offset = Random(call.id).randint(-CLOCK_ERROR_NS // 2, CLOCK_ERROR_NS // 2)
    return (call.start + offset, CLOCK_ERROR_NS, 1), state


def snapshot(state, call):
    """Pass some tokens between the servers, and return each one's (name, tokens, sent, received, in flight)."""
    random = Random(call.id)
    tokens = dict.fromkeys(SERVERS, 10)
    sent, received, in_flight = defaultdict(tuple), defaultdict(tuple), defaultdict(tuple)
    for source, target in permutations(SERVERS, 2):
        amounts = tuple(random.choices((1, 2), k=random.randint(0, 2)))
        delivered = random.randint(0, len(amounts))
        tokens[source] -= sum(amounts)
        tokens[target] += sum(amounts[:delivered])
        sent[source] += ((target, len(amounts)),)
        received[target] += ((source, delivered),)
        in_flight[target] += ((source, amounts[delivered:]),)
    return tuple((name, tokens[name], sent[name], received[name], in_flight[name]) for name in SERVERS), state


def map_reduce(state, call):
    """`count` returns how often each word occurs, and `index` the names of the texts that contain it."""
    occurrences = defaultdict(list)
    for name, text in call.input:
        for word in text.split():
            occurrences[word].append(name)
    if call.f == "count":
        return tuple((word, len(names)) for word, names in occurrences.items()), state
    return tuple((word, " ".join(sorted(set(names)))) for word, names in occurrences.items()), state


def _texts(client, state):
    words = ("leader", "follower", "log", "term")
    return tuple((name, " ".join(client.random.choices(words, k=3))) for name in ("text0", "text1"))


IDS = Specification("ids", 0, id_generator, one_of({"generate": no_input}), has_keys=False)
ECHO = Specification("echo", None, echo, one_of({"ping": new_value}))
CLOCK = Specification("clock", None, clock, one_of({"time": no_input}), has_keys=False, has_opaque_values=False)
SNAPSHOTS = Specification("snapshots", None, snapshot, one_of({"snapshot": no_input}), has_keys=False)
MAP_REDUCE = Specification("map-reduce", None, map_reduce, one_of({"count": _texts, "index": _texts}), has_keys=False)
