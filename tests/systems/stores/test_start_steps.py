"""`set_up`, `after_start` and `unprivileged`, on a server that needs all three."""

import os
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from sealed_stores import CLIENT, Sealed, declare, unseal
from store_clients import site_of
from traced import needs_namespaces, needs_tracer, require

from splitbrain import ContractError, Fault, SplitbrainError, UsageError, external, run
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.support.units import SECOND
from splitbrain.systems.set_up_secrets import secrets_in
from splitbrain.systems.stores.command import split_command
from splitbrain.systems.stores.fields import Fields

KILL = Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)
NO_FAULTS = {"faults": "none", "operations": 20, "seed": 1}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"set_up": None}, "read cannot use {secrets.token}"),
        ({"env": {"A": "{secrets.token}"}}, "cannot use {secrets.token}"),
        ({"client": replace(CLIENT, join="PUT /{secrets.token}")}, "join cannot use"),
        ({"client": replace(CLIENT, headers={"Token": "{token}"})}, "unknown field {token}.*secrets.NAME"),
        ({"after_start": "PUT /unseal"}, "after_start is 'PUT /unseal': pass a regular function"),
        ({"unprivileged": "postgres"}, "pass True or False"),
    ],
)
def test_a_malformed_declaration_is_refused(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        declare(**arguments)


def test_only_plain_data_in_a_mapping_becomes_a_secret() -> None:
    assert [secrets_in(other) for other in (None, False, "done", [("a", "b")], sys.stdout)] == [{}] * 5
    assert secrets_in({"keys": ["a", {"b": 1}], "files": [sys.stdout], 1: "a"}) == {"keys": ["a", {"b": 1}]}


def test_systems_that_share_an_adapter_have_their_own_steps() -> None:
    adapter, steps = Sealed(), [unseal, None]
    systems = [external("sealed", "", adapter, workloads=["read_write"], after_start=step) for step in steps]
    assert [system.database._after_start_step for system in systems] == steps


def test_a_secret_remains_one_word_of_a_command() -> None:
    fields = Fields(declare().database.settings, site_of(secrets={"key": "it's {a} b"}), quotes_paths=True)
    assert split_command(fields.fill("kvctl -p {secrets.key}"), Path()) == ["kvctl", "-p", "it's {a} b"]


@needs_tracer
@pytest.mark.slow
class TestRuns:
    @pytest.mark.parametrize("name", ["polled_early", "class_polled_early"])
    def test_a_status_request_waits_for_the_secrets(self, name: str, tmp_path: Path) -> None:
        result = run(f"sealed_stores:{name}", tmp_path / "run", **NO_FAULTS)
        assert result.grade == "valid"
        assert "GET /status" in (result.directory / "nodes" / "n1.log").read_text()

    def test_an_adapter_has_the_same_steps(self) -> None:
        assert run("sealed_stores:adapter", clients=2, **NO_FAULTS).grade == "valid"

    def test_liveness_is_measured_after_the_step_which_runs_once_per_start(self, tmp_path: Path) -> None:
        pause = Fault(unit=1, family="pause", on="n1", at=SECOND, lasts=2 * SECOND)
        until_the_end = Fault(unit=0, family="kill", on="n1", at=5 * SECOND, lasts=9 * SECOND)
        result = run("sealed_stores:plain", tmp_path / "run", schedule=[pause, until_the_end], time="6s", seed=1)
        assert result.grade == "valid"
        assert (result.directory / "nodes" / "n1.log").read_text().count("/unseal") == 2

    @pytest.mark.parametrize(("family", "seconds"), [("kill", 1), ("power", 1), ("pause", 12)])
    def test_an_interrupted_step_is_repeated(self, family: Any, seconds: int, tmp_path: Path) -> None:
        delay = "50ms" if family == "power" else 0
        interruption = Fault(unit=1, family=family, on="n1", at="2500ms", lasts=seconds * SECOND, delay=delay)
        test = {"schedule": [KILL, interruption], "time": f"{3 + seconds}s", "seed": 1}
        result = run("sealed_stores:plain", tmp_path / "run", **test)
        assert (result.found_by or None, result.record.liveness.met, permits_pass(result.record)) == (None, True, True)
        assert (result.directory / "nodes" / "n1.log").read_text().count("/unseal") == 3

    def test_a_partition_does_not_separate_the_step_from_its_server(self) -> None:
        cut = Fault(unit=1, family="partition", shape="isolate", on="n1", at=0, lasts=6 * SECOND)
        result = run("sealed_stores:plain", schedule=[cut, KILL], servers=2, clients=1, time="7s", seed=1)
        ended = {effect.family: effect.stopped for effect in result.record.effects}
        assert ended["kill"] < ended["partition"]

    @pytest.mark.parametrize("name", ["stays_sealed", "complains"])
    def test_a_step_that_keeps_failing_is_neither_a_violation_nor_a_pass(self, name: str) -> None:
        record = run(f"sealed_stores:{name}", schedule=[KILL], time="3s", seed=1).record
        assert (record.grade, record.reason_code, permits_pass(record)) == ("unknown", "failed-after-start", False)
        assert record.sentence.startswith("after_start did not succeed on n1 within 3 s: Refused")
        assert record.sentence.endswith("the run's failure (liveness)" if name == "stays_sealed" else "the server")

    @pytest.mark.parametrize(
        ("name", "message"),
        [
            ("never_unsealed", r"after_start did not succeed on n1 within 3 s: Refused: not with [*%+^]+ "),
            ("not_unsealed", r"sealed for [*%+^]+'"),
            ("buggy", r"after_start for n1 raised AttributeError.* \(sealed_stores.py:\d+\)"),
            ("buggy_set_up", r"^set_up for n1: KeyError: 'y' \(sealed_stores.py:\d+\)$"),
            ("misspelled", "^set_up has not returned the secret 'tokn': choose from token$"),
        ],
    )
    def test_a_mistake_stops_the_start(self, name: str, message: str) -> None:
        with pytest.raises(SplitbrainError, match=message):
            run(f"sealed_stores:{name}", **NO_FAULTS)

    @needs_root
    def test_a_server_that_refuses_root_gets_the_remedy(self) -> None:
        with pytest.raises(ContractError, match="unprivileged=True"):
            run("sealed_stores:refuses_root", **NO_FAULTS)

    @needs_namespaces
    @pytest.mark.parametrize("mode", ["simulated", pytest.param("real", marks=pytest.mark.real_time)])
    def test_an_unprivileged_server_restarts_with_its_files(self, mode: str) -> None:
        record = run("sealed_stores:unprivileged", schedule=[KILL], time="2s", rate=50, seed=1, mode=mode).record
        assert record.liveness.met
        assert permits_pass(record), record.sentence

    @needs_root
    @needs_namespaces
    def test_a_server_may_change_its_user_only_with_namespaces(self, monkeypatch: pytest.MonkeyPatch) -> None:
        require("setpriv")
        with pytest.raises(ContractError, match="uid=65534"):
            run("sealed_stores:prints_its_user", **NO_FAULTS)
        monkeypatch.setenv("SPLITBRAIN_ISOLATION", "translation")
        with pytest.raises(SplitbrainError, match="n1 switched from root to another user"):
            run("sealed_stores:prints_its_user", **NO_FAULTS)
