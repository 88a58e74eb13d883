"""Seeded mutants of small history files of every kind, and the outcome of `splitbrain check` for each.

`python tests/helpers/mutated_files.py FIRST END` prints a line for each mutant. Run it with and without
`--general`, which turns the native readers off: the lines must be equal. With one number it prints that mutant.
"""

import gzip
import io
import json
import re
import struct
import sys
from contextlib import chdir, nullcontext, redirect_stderr, redirect_stdout
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import fuzz
from general_reading import general_reader_only

from splitbrain.bench.cli.main import run

LISTS = [
    (0, "invoke", [["append", "x", 1], ["r", 7, None]]),
    (1, "invoke", [["append", 7, 1]]),
    (1, "ok", [["append", 7, 1]]),
    (0, "ok", [["append", "x", 1], ["r", 7, [1]]]),
    (1, "invoke", [["append", "x", 2]]),
    (1, "info", [["append", "x", 2]]),
    (0, "invoke", [["r", "x", None]]),
    (0, "ok", [["r", "x", [1, 2]]]),
]
REGISTERS = [
    (0, "invoke", [["w", "x", 1], ["w", "y", 1]]),
    (0, "ok", [["w", "x", 1], ["w", "y", 1]]),
    (1, "invoke", [["w", "y", 2]]),
    (2, "invoke", [["r", "x", None], ["r", "y", None]]),
    (1, "fail", [["w", "y", 2]]),
    (2, "ok", [["r", "x", 1], ["r", "y", None]]),
]
ROWS = [
    ("ann", "write", "x", 1, 10, 20),
    ("bob", "write", "x", 2, 30, 45),
    ("ann", "read", "x", 2, 40, 50),
    ("bob", "read", "y", None, 60, 70),
]
COLUMNS = ("client", "op", "key", "value", "start", "end")


def lines(records):
    return "".join(json.dumps(each, separators=(",", ":")) + "\n" for each in records)


def elle(events):
    records = [
        {"type": kind, "process": process, "f": "txn", "value": steps, "time": 5000 * place, "index": place}
        | ({"error": "timeout"} if kind in ("fail", "info") else {})
        for place, (process, kind, steps) in enumerate(events)
    ]
    return [*records, {"type": "info", "process": "nemesis", "f": "kill", "value": "n1", "time": 90000, "index": 20}]


def edn(records):
    text = re.sub(r'"([a-z]+)":?', r" :\1 ", lines(records))
    return text.replace("null", "nil").replace("{ ", "{").replace("[ ", "[")


def splitbrain_format(events):
    records, open_ = [{"format": "splitbrain", "version": 1}], {}
    for place, (process, kind, steps) in enumerate(events):
        if kind == "invoke":
            open_[process] = sum(each.get("type") == "invoke" for each in records)
        own = {"invoke": {"f": "txn", "input": steps, "node": "c1"}, "ok": {"output": steps}}.get(kind, {"error": "no"})
        records.append({"type": kind, "operation": open_[process], "process": process, "time": 5000 * place, **own})
    return lines([*records, {"type": "nemesis", "what": "heal", "time": 90000}])


def without(field, records):
    return [{name: value for name, value in each.items() if name != field} for each in records[:-1]]


def bincode():
    steps = ((True, 1, 1, True), (False, 1, 1, True))
    transactions = b"".join(struct.pack("<Q?QQ??", 1, *each, True) for each in steps)
    return bytes(64) + struct.pack("<QQ", 1, len(steps)) + transactions


RECORDS = [dict(zip(COLUMNS, row, strict=True)) for row in ROWS]
TEXTS = {
    "lists.jsonl": splitbrain_format(LISTS),
    "registers.jsonl": splitbrain_format(REGISTERS),
    "lists.edn": edn(elle(LISTS)),
    "registers.edn": edn(elle(REGISTERS)),
    "lists.json": json.dumps(elle(LISTS)),
    "elle.jsonl": lines(elle(REGISTERS)),
    "no-times.edn": edn(without("time", elle(LISTS))),
    "no-processes.jsonl": lines(without("process", elle(REGISTERS[:2] + REGISTERS[3::2] + REGISTERS[:1]))),
    "completions.edn": edn(elle(LISTS[2:4] + LISTS[7:])[:-1]),
    "steps.jsonl": lines(
        {"session": n, "start": 10 * n, "end": 10 * n + 5, "ops": [{"t": f, "k": "a", "v": 1}]}
        for n, f in enumerate("wr")
    ),
    "plume.txt": "w(1,1,0,0)\nw(2,1,0,0)\nr(1,1,1,1)\nr(2,0,1,1)\n",
    "awdit.txt": "w 1 1\n-\nr 1 1\n=\nr 1 0\n",
    "dbcop.txt": "[x:=1 y:=1] [x==1]\n---\n[y==1 x==?]\n",
    "dbcop.json": json.dumps(
        [[{"events": [{f: {"variable": 0, "version": 1}}], "committed": True}] for f in ("Write", "Read")]
    ),
    "ours.jsonl": fuzz.OURS,
    "jepsen.edn": fuzz.EDN,
    "jepsen.log": fuzz.LOG,
    "sets.json": fuzz.JSON,
    "events.jsonl": lines(
        {"process": n % 2, "type": kind, "f": f, "key": key, "value": shown, "t": time}
        for n, (_, f, key, value, start, _) in enumerate(ROWS)
        for kind, shown, time in (("invoke", value if f == "write" else None, start), ("ok", value, start + 5))
    ),
    "paired.jsonl": lines(
        {"client": n % 2, "op": f, "key": key, "in" if f == "write" else "out": value, "call": start, "return": end}
        for n, (_, f, key, value, start, end) in enumerate(ROWS)
    ),
    "records.jsonl": lines(RECORDS),
    "table.csv": "".join(",".join("" if v is None else str(v) for v in row) + "\n" for row in (COLUMNS, *ROWS)),
    "records.yaml": "".join(
        "- " + "  ".join(f"{name}: {json.dumps(value)}\n" for name, value in each.items()) for each in RECORDS
    ),
    "logfmt.log": "".join(" ".join(f"{k}={json.dumps(v)}" for k, v in each.items()) + "\n" for each in RECORDS),
}
SAMPLES = {name: text.encode() for name, text in TEXTS.items()} | {
    "history.bincode": bincode(),
    "packed.jsonl.gz": gzip.compress(splitbrain_format(LISTS).encode(), mtime=0),
}

WORD = re.compile(rb'"[^"\n]*"|:?[\w.-]+')
FIELD = re.compile(rb'"\w+": ?(?:"\w*"|\w+),|:\w+ [^,\[\]{}\n]+,')
ODD_VALUES = [
    *b"0 1 2 -1 -0 01 1.0 1e3 1e400 true null nil NaN ##Inf 1N [] [1] [[1]] {} #{} () @@ :x x".split(),
    *(
        b'"%s"' % text
        for text in (b"", b"1", b"ok", b"nemesis", b"a b", b"\\u0078", b"\\q", b"\xc3\xa9", b"\xff", b"\t")
    ),
    *(b"%d" % number for number in (2**31, 2**63 - 1, 2**63, -(2**63), 2**64, 10**18 - 1, 1_700_000_000_000)),
    b"9" * 5000,
    b"[" * 300 + b"]" * 300,
]


def _part(random, data, pattern):
    return random.choice([found.span() for found in pattern.finditer(data)] or [(0, 0)])


def _odd_value(random, data):
    data[slice(*_part(random, data, WORD))] = random.choice(ODD_VALUES)


def _other_word(random, data):
    data[slice(*_part(random, data, WORD))] = data[slice(*_part(random, data, WORD))]


def _odd_everywhere(random, data):
    old, new = bytes(data[slice(*_part(random, data, WORD))]), random.choice(ODD_VALUES)
    data[:] = WORD.sub(lambda found: new if found[0] == old else found[0], bytes(data))


def _other_field(random, data):
    begin, end = _part(random, data, FIELD)
    data[begin : random.choice((begin, end))] = random.choice((b"", data[slice(*_part(random, data, FIELD))]))


def _one_byte(random, data):
    place = random.randrange(len(data))
    data[place : place + random.randrange(2)] = random.choice((b"", *(bytes([c]) for c in b' ,:"[]{}()#;\n\r\x0c')))


DAMAGES = (*(_odd_value, _other_word, _odd_everywhere, _other_field, _one_byte) * 3, *fuzz.DAMAGES[:4], fuzz.DAMAGES[5])


def mutant(number):
    """The name of a sample, and its bytes after one or a few changes."""
    random, name = Random(number), [*SAMPLES][number % len(SAMPLES)]
    data = bytearray(SAMPLES[name])
    for _ in range(random.choice((1, 1, 1, 2, 3))):
        if data:
            random.choice(DAMAGES)(random, data)
    return name, bytes(data)


def outcome(name, data):
    """The exit code and the error of a check in the current folder, and the words of its verdict."""
    Path(name).write_bytes(data)
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err):
        code = run(["check", "--json", name])
    found = json.loads(out.getvalue() or "{}")
    return [code, err.getvalue(), *map(found.get, ("grade", "operations", "explanation"))]


if __name__ == "__main__":
    first, *end = (int(argument) for argument in sys.argv[1:] if argument != "--general")
    readers = general_reader_only if "--general" in sys.argv else nullcontext
    if not end:
        sys.stdout.buffer.write(mutant(first)[1])
    with TemporaryDirectory() as folder, chdir(folder), readers():
        for number in range(first, *end or [first]):
            name, data = mutant(number)
            sys.stdout.write(json.dumps([number, name, *outcome(name, data)]) + "\n")
