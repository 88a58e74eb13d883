"""The scenarios of Martin Kleppmann's Hermitage as logs of statements, against its table for PostgreSQL.

Each scenario is written anew here, in two forms: `a|b` is `a` where the anomaly occurs, and `b` where it is prevented.
"""

import json
import re
from pathlib import Path

import pytest

from splitbrain import check, load
from splitbrain.histories.initial import parse, with_initial

SCENARIOS = {
    "G0": """
        1 append 1 11
        2 append 1 12
        2 append 2 22
        1 append 2 21
        1 commit
        2 commit
        3 read 1 => [11, 12]
        3 read 2 => [22, 21]|[21, 22]
        3 commit""",
    "G1a": """
        1 update test set value = 101 where id = 1
        2 select * from test => [[1, 101], [2, 20]]|[[1, 10], [2, 20]]
        1 abort
        2 select * from test => [[1, 10], [2, 20]]
        2 commit""",
    "G1b": """
        1 update test set value = 101 where id = 1
        2 select * from test => [[1, 101], [2, 20]]|[[1, 10], [2, 20]]
        1 update test set value = 11 where id = 1
        1 commit
        2 commit""",
    "G1c": """
        1 update test set value = 11 where id = 1
        2 update test set value = 22 where id = 2
        1 select * from test where id = 2 => [[2, 22]]|[[2, 20]]
        2 select * from test where id = 1 => [[1, 11]]|[[1, 10]]
        1 commit
        2 commit|abort""",
    "OTV": """
        1 update test set value = 11 where id = 1
        1 update test set value = 19 where id = 2
        1 commit
        3 select * from test where id = 1 => [[1, 11]]
        2 update test set value = 12 where id = 1
        2 update test set value = 18 where id = 2
        2 commit
        3 select * from test where id = 1 => [[1, 12]]|[[1, 11]]
        3 select * from test where id = 2 => [[2, 19]]
        3 commit""",
    "PMP": """
        1 select * from test where value = 30 => []
        2 insert into test (id, value) values (3, 30)
        2 commit
        1 select * from test where value % 3 = 0 => [[3, 30]]|[]
        1 commit""",
    "PMP of writes": """
        1 update test set value = value + 10 returning * => [[1, 20], [2, 30]]
        1 commit
        2 delete from test where value = 20 returning * => []|"could not serialize access due to concurrent update"
        2 select * from test where value = 20 => [[1, 20]]|"current transaction is aborted"
        2 commit|abort""",
    "P4": """
        1 select * from test where id = 1 => [[1, 10]]
        2 select * from test where id = 1 => [[1, 10]]
        1 update test set value = 11 where id = 1
        1 commit
        2 update test set value = 11 where id = 1 => 1|"could not serialize access due to concurrent update"
        2 commit|abort""",
    "G-single": """
        1 select * from test where id = 1 => [[1, 10]]
        2 select * from test where id = 1 => [[1, 10]]
        2 select * from test where id = 2 => [[2, 20]]
        2 update test set value = 12 where id = 1
        2 update test set value = 18 where id = 2
        2 commit
        1 select * from test where id = 2 => [[2, 18]]|[[2, 20]]
        1 commit""",
    "G-single of predicates": """
        1 select * from test where value % 5 = 0 => [[1, 10], [2, 20]]
        2 update test set value = 12 where value = 10 returning * => [[1, 12]]
        2 commit
        1 select * from test where value % 3 = 0 => [[1, 12]]|[]
        1 commit""",
    "G-single of writes": """
        1 select * from test where id = 1 => [[1, 10]]
        2 select * from test => [[1, 10], [2, 20]]
        2 update test set value = 12 where id = 1
        2 update test set value = 18 where id = 2
        2 commit
        1 delete from test where value = 20 returning * => []|"could not serialize access due to concurrent update"
        1 commit|abort""",
    "G2-item": """
        1 select * from test where id in (1, 2) => [[1, 10], [2, 20]]
        2 select * from test where id in (1, 2) => [[1, 10], [2, 20]]
        1 update test set value = 11 where id = 1
        2 update test set value = 21 where id = 2
        1 commit
        2 commit => null|"could not serialize access due to read/write dependencies among transactions\"""",
    "G2": """
        1 select * from test where value % 3 = 0 => []
        2 select * from test where value % 3 = 0 => []
        1 insert into test (id, value) values (3, 30)
        2 insert into test (id, value) values (4, 42)
        1 commit
        2 commit => null|"could not serialize access due to read/write dependencies among transactions\"""",
    "G2 of three transactions": """
        1 select * from test => [[1, 10], [2, 20]]
        2 update test set value = value + 5 where id = 2 returning * => [[2, 25]]
        2 commit
        3 select * from test => [[1, 10], [2, 25]]
        3 commit
        1 update test set value = 0 where id = 1 => 1|"could not serialize access due to read/write dependencies"
        1 commit|abort""",
}

PREVENTED = {
    "read_committed": "G0 G1a G1b G1c OTV",
    "repeatable_read": "G0 G1a G1b G1c OTV PMP P4 G-single",
    "serializable": "G0 G1a G1b G1c OTV PMP P4 G-single G2-item G2",
}
LEVELS = dict(zip(PREVENTED, ("monotonic-atomic-view", "snapshot-isolation", "serializable"), strict=True))
"""The rows of PostgreSQL in the table of Hermitage: the anomalies that each setting prevents, and its actual level."""


def check_scenario(folder: Path, scenario: str, level: str, *, occurs: bool):
    lines = [line.strip().split(" ", 1) for line in SCENARIOS[scenario].strip().splitlines()]
    records = [{"session": session, "statement": "begin"} for session in sorted({each[0] for each in lines})]
    for session, line in lines:
        statement, _, answer = (part.split("|")[0 if occurs else -1] for part in line.partition(" => "))
        record = {"session": session, "statement": statement}
        if plain := re.fullmatch(r"(append|read) (\d) ?(\d*)", statement):
            record |= {"statement": plain[1], "key": int(plain[2]), "value": json.loads(plain[3] or "null")}
        result = json.loads(answer or "null")
        records.append(record | {"error" if isinstance(result, str) else "result": result})
    (folder / "log.jsonl").write_text("\n".join(map(json.dumps, records)))
    first = None if scenario == "G0" else parse('{"1": 10, "2": 20}')
    return check(with_initial(load(folder / "log.jsonl"), first), level=level)


@pytest.mark.parametrize("scenario", SCENARIOS)
@pytest.mark.parametrize("setting", PREVENTED)
def test_a_level_forbids_the_anomalies_that_postgres_prevents(setting: str, scenario: str, tmp_path: Path) -> None:
    is_prevented = scenario.split()[0] in PREVENTED[setting].split()
    assert check_scenario(tmp_path, scenario, LEVELS[setting], occurs=True).validity == (
        "invalid" if is_prevented else "valid"
    )
    assert check_scenario(tmp_path, scenario, LEVELS[setting], occurs=False).validity == "valid"


@pytest.mark.parametrize(
    ("scenario", "title"),
    [
        ("G0", "G0 (dirty write)"),
        ("G1a", "G1a (aborted read)"),
        ("G1b", "G1b (intermediate read)"),
        ("G1c", "G1c (circular information flow)"),
        ("PMP", "PMP (phantom)"),
        ("P4", "G-single (lost update)"),
        ("OTV", "OTV (observed transaction vanishes)"),
        ("G-single", "G-single (fractured read)"),
        ("G2-item", "G2-item (write skew)"),
        ("G2", "G2 (write skew through a range)"),
    ],
)
def test_anomalies_have_the_names_of_hermitage(scenario: str, title: str, tmp_path: Path) -> None:
    level = "monotonic-atomic-view" if scenario == "OTV" else "serializable"
    assert check_scenario(tmp_path, scenario, level, occurs=True).evidence[0].anomaly == title


@pytest.mark.parametrize(("scenario", "validity"), [("PMP", "valid"), ("G2", "valid"), ("G2-item", "invalid")])
def test_the_repeatable_read_of_adya_allows_only_phantoms(scenario: str, validity: str, tmp_path: Path) -> None:
    assert check_scenario(tmp_path, scenario, "adya-repeatable-read", occurs=True).validity == validity
