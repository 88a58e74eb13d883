"""Real recordings of correct and of lossy stores get the right verdict or a question, however they are written."""

import shutil
from collections import Counter
from collections.abc import Iterator
from functools import partial
from itertools import product
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from recorders import real_clients as real

import splitbrain

pytestmark = pytest.mark.slow

Recordings = dict[tuple[str, str], list[real.Done]]
"""By the client's name, and by the verdict that is right."""


@pytest.fixture(scope="module")
def recordings() -> Recordings:
    pytest.importorskip("httpx")
    pytest.importorskip("botocore")
    found = {}
    clients = {"urllib": real.with_urllib, "httpx": real.with_httpx, "botocore": real.with_botocore}
    for (name, connect), right in product(clients.items(), ("valid", "invalid")):
        with real.object_store() as (url, forget):
            found[name, right] = real.recording(partial(connect, url), forget if right == "invalid" else None)
    for right in ("valid", "invalid") if shutil.which("redis-server") else ():
        with TemporaryDirectory() as folder, real.redis_server(Path(folder)) as (path, flush):
            found["redis", right] = real.recording(
                partial(real.with_redis, path), flush if right == "invalid" else None
            )
    return found


def grade_of(records: list[dict[str, Any]], folder: Path) -> str:
    (path := folder / "history.jsonl").write_text(real.as_lines(records))
    try:
        return splitbrain.check(path).grade
    except splitbrain.HistoryError:
        return "unknown"


def notation_variants(random: Random) -> Iterator[tuple[str, str, tuple[str, ...]]]:
    """Each way to write errors and each way to write times, twice, in random company."""
    errors, times = (random.sample([*each] * 2, 2 * len(each)) for each in (real.ERRORS, real.TIMES))
    for place, time in enumerate(times):
        yield errors[place % len(errors)], time, random.choice(real.NAMES)


@pytest.mark.sample
def test_no_wrong_verdict_and_few_questions(recordings: Recordings, tmp_path: Path) -> None:
    random, asked, count = Random(1), Counter[str](), 0
    for (client, right), done in recordings.items():
        for way in notation_variants(random):
            grade, count = grade_of(real.records(done, *way), tmp_path), count + 1
            assert grade in (right, "unknown"), (client, way)
            asked[f"{client}, {right}, {way[0]}, {way[1]}"] += grade != right
    assert asked.total() <= 0.15 * count, +asked


@pytest.mark.long
def test_an_unknown_name_never_gives_the_opposite_verdict(recordings: Recordings, tmp_path: Path) -> None:
    random = Random(2)
    for (client, right), done in recordings.items():
        for way in random.sample([*notation_variants(random)], 2):
            records = real.records(done, *way)
            for field in sorted({name for record in records for name in record}):
                renamed = [{"zorb" if name == field else name: v for name, v in each.items()} for each in records]
                assert grade_of(renamed, tmp_path) in (right, "unknown"), (client, way, field)


@pytest.mark.long
@pytest.mark.parametrize("form", ["zorb", "ZorbError", "request failed: zorb {number}"])
def test_an_unknown_error_never_gives_the_opposite_verdict(form: str, recordings: Recordings, tmp_path: Path) -> None:
    random = Random(form)
    for (client, right), done in recordings.items():
        for error in sorted({str(each.error)[:25] for each in done if each.error}):
            errors, times = random.choice(("text", "flag and text", "word and text")), random.choice([*real.TIMES])
            records = [
                {name: form.format(number=number) if str(v).startswith(error) else v for name, v in record.items()}
                for number, record in enumerate(real.records(done, errors, times, real.NAMES[0]))
            ]
            assert grade_of(records, tmp_path) in (right, "unknown"), (client, errors, times, error)
