"""What etcd's robustness tests keep: a file for each client, of requests with their responses."""

import json
from collections import defaultdict
from pathlib import Path
from random import Random
from typing import Any, Final
from zipfile import ZipFile

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.histories.store import load

Row = dict[str, Any]

NEVER: Final = 2**63 - 1


def request(kind: str, **more: Any) -> Row:
    return {
        "Type": kind,
        **dict.fromkeys(("LeaseGrant", "LeaseRevoke", "Range", "Txn", "Defragment", "Compact")),
        **more,
    }


def put(key: str, value: str) -> Row:
    return {"Type": "put-operation", "Put": {"Key": key, "Value": {"Value": value}, "LeaseID": 0}}


def delete(key: str) -> Row:
    return {"Type": "delete-operation", "Delete": {"Key": key}}


def ranged(start: str, end: str = "") -> Row:
    return {"Type": "range-operation", "Range": {"Start": start, "End": end, "Limit": 0}}


def condition(key: str, revision: int) -> Row:
    return {"Key": key, "ExpectedRevision": revision, "ExpectedVersion": 0}


def hashed(value: str) -> Row:
    """The value as it is kept of what was read: of 20 bytes and more the hash."""
    found = 0x811C9DC5
    for byte in value.encode():
        found = (found ^ byte) * 0x01000193 & 0xFFFFFFFF
    return {"Value": value} if len(value) < 20 else {"Hash": found}


class Store:
    """A store that answers as etcd does, and its clients' files."""

    def __init__(self) -> None:
        self.revision = 1
        self.held: dict[str, tuple[str, int]] = {}
        self.files: defaultdict[int, list[Row]] = defaultdict(list)

    def txn(self, operations: list[Row], *conditions: Row) -> tuple[Row, Row]:
        held = all(self.held.get(each["Key"], ("", 0))[1] == each["ExpectedRevision"] for each in conditions)
        given = {"Conditions": [*conditions], "OperationsOnSuccess": operations, "OperationsOnFailure": None}
        results = [self.done(each) for each in operations] if held else []
        self.revision += any(each["Type"] == "put-operation" for each in operations if held)
        self.revision += any(each.get("Deleted", 0) for each in results)
        answer = {"Txn": {"Failure": not held, "Results": results}, "Revision": self.revision}
        return request("txn", Txn=given), answer

    def done(self, operation: Row) -> Row:
        if operation["Type"] == "put-operation":
            put = operation["Put"]
            self.held[put["Key"]] = put["Value"]["Value"], self.revision + 1
        elif operation["Type"] == "delete-operation":
            return {
                "KVs": None,
                "Count": 0,
                "Deleted": int(self.held.pop(operation["Delete"]["Key"], None) is not None),
            }
        else:
            return self.found(operation["Range"])
        return {"KVs": None, "Count": 0}

    def found(self, asked: Row) -> Row:
        last = asked["End"] or asked["Start"] + "\0"
        found = [
            {"Key": key, "Value": hashed(value), "ModRevision": revision, "Version": 1}
            for key, (value, revision) in sorted(self.held.items())
            if asked["Start"] <= key < last
        ]
        return {"KVs": found, "Count": len(found)}

    def range(self, start: str, end: str = "") -> tuple[Row, Row]:
        asked = ranged(start, end)["Range"]
        return request("range", Range={**asked, "Revision": 0}), {"Range": self.found(asked), "Revision": self.revision}

    def record(self, client: int, stream: int, call: int, end: int, exchange: tuple[Row, Row]) -> Row:
        given, answer = exchange
        output = {"ClientError": "", "Persisted": False, "PersistedRevision": 0, "Error": "", **answer}
        row = {"ClientId": stream, "Input": given, "Call": call, "Output": output, "Return": end, "Metadata": output}
        self.files[client].append(row)
        return row

    def save(self, folder: Path) -> Path:
        for client, rows in self.files.items():
            (folder / f"client-{client}").mkdir(parents=True)
            text = "".join(json.dumps(row, indent=2) + "\n" for row in rows)
            (folder / f"client-{client}" / "operations.json").write_text(text)
            (folder / f"client-{client}" / "watch.json").write_text("{}\n")
        return folder


def random_store(seed: int) -> Store:
    """Clients that overlap on a store that is right, of whom some get no answers."""
    random, store = Random(seed), Store()
    free = dict.fromkeys(range(4), 0)
    streams = list(free)
    for step in range(1, 61):
        now = 20 * step
        who = random.choice([client for client, since in free.items() if since < now])
        call, end = random.randint(free[who], now - 1), now + random.randint(1, 70)
        key, value = random.choice("ab"), random.choice((f"v{step}", f"a value that is long enough {step}"))
        kind = random.choice(("put", "put", "get", "list", "swap", "delete"))
        if kind == "swap":
            exchange = store.txn([put(key, value)], condition(key, store.held.get(key, ("", 0))[1]))
        elif kind in ("put", "delete"):
            exchange = store.txn([put(key, value) if kind == "put" else delete(key)])
        else:
            exchange = store.range(key) if kind == "get" else store.range("a", "c")
        lost = random.random() < 0.1
        store.record(who, streams[who], call, end, (exchange[0], LOST) if lost else exchange)
        if lost:
            streams[who] = max(streams) + 1
        free[who] = end + 1
    return store


LOST: Final = {"Error": "context deadline exceeded", "Revision": 0}


@pytest.mark.parametrize("seed", range(12))
def test_responses_of_a_correct_store_are_valid(seed: int, tmp_path: Path) -> None:
    assert run(["check", str(random_store(seed).save(tmp_path / "report"))]) == 0


def test_unchecked_data_is_reported(tmp_path: Path) -> None:
    assert any("are not checked" in warning for warning in load(random_store(0).save(tmp_path / "report")).warnings)


def test_a_stale_read_and_a_revision_that_goes_back(tmp_path: Path) -> None:
    for name, spoilt in (("read", ("range", "a")), ("revision", ("range", "b"))):
        store = Store()
        store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
        old = store.range(spoilt[1])
        store.record(0, 0, 3, 4, store.txn([put("a", "2")]))
        store.record(1, 1, 5, 6, old)
        assert run(["check", str(store.save(tmp_path / name))]) == 1


@pytest.mark.parametrize("answered", [True, False])
def test_two_transactions_cannot_replace_the_same_revision(answered: bool, tmp_path: Path) -> None:
    store = Store()
    store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
    first, answer = store.txn([put("a", "2")], condition("a", 2))
    store.record(0, 0, 3, 9, (first, answer if answered else LOST))
    second, _ = store.txn([put("a", "3")], condition("a", 2))
    if answered:
        store.revision += 1
    wrong = {"Txn": {"Failure": False, "Results": [{}]}, "Revision": store.revision}
    store.record(1, 1, 3, 9, (second, wrong))
    assert run(["check", str(store.save(tmp_path / "report"))]) == (1 if answered else 0)


def test_client_files_of_a_report_are_checked_together(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    store = Store()
    store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
    store.record(1, 1, 3, 4, store.range("a"))
    report = store.save(tmp_path / "report")
    assert run(["check", str(report / "client-1" / "operations.json")]) == BAD_INPUT
    assert "check the directory that contains all clients" in capsys.readouterr().err
    with ZipFile(tmp_path / "report.zip", "w") as archive:
        for file in report.rglob("*.json"):
            archive.write(file, file.relative_to(tmp_path))
    for path in (report, tmp_path, tmp_path / "report.zip"):
        assert run(["check", str(path)]) == 0, path
        assert "holds for 2 transactions" in capsys.readouterr().out


def test_rejected_and_persisted_requests_have_definite_outcomes(tmp_path: Path) -> None:
    refused, persisted = {"ClientError": "etcdserver: too many operations"}, {"Persisted": True, "PersistedRevision": 3}
    for answer, found, code in (
        (refused, "2", 1),
        (persisted, "1", 1),
        (persisted, "2", 0),
        (LOST, "2", 0),
        (LOST, "1", 0),
    ):
        store = Store()
        store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
        before = store.range("a")
        written, _ = store.txn([put("a", "2")])
        store.record(0, 0, 3, 4, (written, answer))
        store.record(1, 1, 5, 6, before if found == "1" else store.range("a"))
        assert run(["check", str(store.save(tmp_path / f"{next(iter(answer))}-{found}"))]) == code, (answer, found)


@pytest.mark.slow
def test_watches_are_not_silently_ignored(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    report = random_store(0).save(tmp_path / "report")
    (report / "client-2" / "watch.json").write_text('{"Request": {"Key": "a"}, "Responses": [{"Revision": 2}]}')
    with ZipFile(tmp_path / "report.zip", "w") as archive:
        for file in report.rglob("*.json"):
            archive.write(file, file.relative_to(tmp_path))
    for path in (report, f"{report}/", tmp_path / "report.zip"):
        assert run(["check", str(path)]) == 2
        assert "client-2/watch.json" in capsys.readouterr().out
        assert run(["check", str(path), "--fields", "none=watch.json"]) == 0


@pytest.mark.parametrize(("expected_revision", "applied", "code"), [(2, "then", 0), (0, "else", 0), (0, "then", 1)])
def test_a_read_reveals_the_branch_of_a_timed_out_transaction(
    expected_revision: int, applied: str, code: int, tmp_path: Path
) -> None:
    store = Store()
    store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
    txn = {
        "Conditions": [condition("a", expected_revision)],
        "OperationsOnSuccess": [put("a", "then")],
        "OperationsOnFailure": [put("a", "else")],
    }
    store.txn([put("a", applied)])
    store.record(0, 0, 3, 4, (request("txn", Txn=txn), LOST))
    store.record(1, 1, 5, 6, store.range("a"))
    assert run(["check", str(store.save(tmp_path / "report"))]) == code


@pytest.mark.parametrize(
    ("returned", "limit", "code"), [("bc", 0, 0), ("b", 0, 1), ("", 0, 1), ("b", 1, 0), ("c", 1, 1)]
)
def test_a_range_without_an_upper_bound(returned: str, limit: int, code: int, tmp_path: Path) -> None:
    store = Store()
    store.record(0, 0, 1, 2, store.txn([put(key, "1") for key in "abc"]))
    query, response = store.range("b", "z")
    query["Range"] |= {"End": "\0", "Limit": limit}
    response["Range"]["KVs"] = [entry for entry in response["Range"]["KVs"] if entry["Key"] in returned]
    store.record(1, 1, 3, 4, (query, response))
    assert run(["check", str(store.save(tmp_path / "report"))]) == code


def test_an_entry_that_is_newer_than_its_response(tmp_path: Path) -> None:
    store = Store()
    store.record(0, 0, 1, 2, store.txn([put("a", "1")]))
    timed_out, _ = store.txn([put("a", "2")])
    store.record(0, 0, 3, 4, (timed_out, LOST))
    query, response = store.range("a")
    store.record(1, 1, 5, 6, (query, response | {"Revision": 2}))
    assert run(["check", str(store.save(tmp_path / "report"))]) == 1
