"""Tiny histories of one object with conditional writes, and a brute force for them. Neither uses Splitbrain."""

from itertools import count
from typing import NamedTuple


class Call(NamedTuple):
    f: str
    input: object
    output: object
    call: int
    end: int | None


def random_calls(random):
    """A history of a correct store, in which some tags and outcomes are not recorded. Half get a changed answer."""
    style, few = random.choice(("unique", "hash", "counter", "restarting")), random.random() < 0.5
    hides, numbers, times = random.choice((0, 0, 0.3, 1)), count(1), random.sample(range(100), 16)
    spans = [sorted(times[2 * n : 2 * n + 2]) for n in range(random.randint(2, 7))]
    if random.random() < 0.6:
        spans = [(200 * n + start, 200 * n + end + random.choice((0, 0, 300))) for n, (start, end) in enumerate(spans)]
    held, version, tags, calls = None, 0, ["t0"], []
    for _, (start, end) in sorted((random.uniform(*span), span) for span in spans):
        f = random.choice(("get", "get", "get", "put", "create", "put-if", "put-if", "delete", "delete-if"))
        content, crashed = random.choice("ab") if few else f"c{next(numbers)}", random.random() < 0.2
        wanted = "*" if random.random() < 0.05 else random.choice(tags[-2:])
        given = {"put": content, "create": content, "put-if": (wanted, content), "delete-if": wanted}.get(f)
        answer = None
        if f == "get":
            answer = held and random.choice([held] * 6 + [(held[0], None), (None, held[1])])
        elif not _holds(f, wanted, held) or (crashed and random.random() < 0.5):
            answer = False
        elif f.startswith("delete"):
            held, version = None, 0 if style == "restarting" else version
        else:
            version += 1
            held = content, {"unique": f"t{version}", "hash": f"h{content}"}.get(style, version)
            tags.append(held[1])
            answer = None if random.random() < hides else held[1]
        calls.append(Call(f, given, None if crashed else answer, start, None if crashed else end))
    return _changed(random, calls, tags) if random.random() < 0.6 else calls


def _holds(f, wanted, held):
    if f.endswith("-if"):
        return held is not None and wanted in ("*", held[1])
    return f != "create" or held is None


def _changed(random, calls, tags):
    place = random.randrange(len(calls))
    one = calls[place]
    contents = [each.input[1] if each.f == "put-if" else each.input for each in calls if each.f[0] in "pc"]
    if one.f == "get":
        answer = random.choice([None, (random.choice([*contents, None]), random.choice(tags))])
    elif one.f in ("put", "delete") or one.output is False:
        answer = None if one.f[0] == "d" else random.choice([None, "new", *tags])
    else:
        answer = False
    return calls if one.end is None else [*calls[:place], one._replace(output=answer), *calls[place + 1 :]]


def is_linearizable(calls):
    """Try every order, with every tag for each write whose tag is not recorded."""
    named = {part for each in calls for v in (each.input, each.output) for part in (v if type(v) is tuple else (v,))}
    tags = named - {None, False, "*"}

    def search(left, held, meant):
        if all(calls[n].end is None for n in left):
            return True
        first_end = min(calls[n].end for n in left if calls[n].end is not None)
        return any(
            search(left - {n}, *after)
            for n in left
            if calls[n].call <= first_end
            for after in _steps(calls[n], held, meant, [*tags, f"unseen {n}"])
        )

    return search(frozenset(range(len(calls))), None, {})


def _steps(one, held, meant, tags):
    """`held` is the content and the tag, and `meant` the content of each tag so far."""
    if one.f == "get":
        if one.end is None or held is None or one.output is None:
            fits = one.end is None or held == one.output
        else:
            fits = all(said in (None, real) for said, real in zip(one.output, held, strict=True))
        return [(held, meant)] * fits
    wanted, content = one.input if one.f == "put-if" else (one.input, one.input)
    if not _holds(one.f, wanted, held) or one.output is False:
        return [(held, meant)] * (one.output is False and not _holds(one.f, wanted, held))
    if one.f.startswith("delete"):
        return [(None, {tag: each for tag, each in meant.items() if type(tag) is not int})]
    possible = tags if one.output is None else [one.output]
    return [((content, tag), {**meant, tag: content}) for tag in possible if meant.get(tag, content) == content]
