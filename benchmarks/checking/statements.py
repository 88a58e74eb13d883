"""Compares the CPU time of `splitbrain check` on 100,000-statement SQL logs with that of `json.loads`.

    python benchmarks/checking/statements.py [FOLDER]

The logs are saved in FOLDER, if it is specified.
"""

import json
import resource
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from itertools import count, islice
from pathlib import Path
from random import Random
from typing import Any

STATEMENTS = 100_000
KEYS = 1000

Call = tuple[str, list[Any], dict[str, Any]]


def calls(*, is_wide: bool) -> Iterator[tuple[int, Call]]:
    """Generate serial transactions of two reads and a write, in random sessions."""
    random, values, rows = Random(1), count(KEYS), {key: key for key in range(KEYS)}
    more, note = (", note text", ["n"]) if is_wide else ("", [])
    yield 0, (f"create table t (id int primary key, v int{more})", [], {})
    for key in rows:
        yield 0, (f"insert into t values (?, ?{', ?' * is_wide})", [key, key, *note], {"rowcount": 1})
    while True:
        session, keys = random.randrange(8), random.sample(range(KEYS), 2)
        yield session, ("begin", [], {})
        for key in keys:
            yield session, ("select * from t where id = ?", [key], {"rows": [[key, rows[key], *note]]})
        rows[keys[0]] = next(values)
        yield session, ("update t set v = ? where id = ?", [rows[keys[0]], keys[0]], {"rowcount": 1})
        yield session, ("commit", [], {})


def log(*, has_literals: bool, is_wide: bool = False) -> str:
    lines = []
    for index, (session, (sql, params, response)) in enumerate(islice(calls(is_wide=is_wide), STATEMENTS + 1)):
        request = {"sql": sql.replace("?", "{!r}").format(*params)} if has_literals else {"sql": sql, "params": params}
        lines.append(json.dumps({"session": session, **request, **response, "start": 9 * index, "end": 9 * index + 5}))
    return "\n".join(lines)


def seconds(*arguments: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([sys.executable, *arguments], check=True, stdout=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main(folder: Path) -> None:
    logs = {
        "parameters": log(has_literals=False),
        "literals": log(has_literals=True),
        "three-columns": log(has_literals=True, is_wide=True),
    }
    for name, text in logs.items():
        (path := folder / f"{name}.jsonl").write_text(text)
        check = seconds("-m", "splitbrain", "check", str(path))
        decode = seconds("-c", "import json, sys; [*map(json.loads, open(sys.argv[1]))]", str(path))
        print(f"{name:14} {check:4.1f} s, {check / decode:4.1f} times as long as json.loads")  # noqa: T201


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1] if sys.argv[1:] else temporary))
