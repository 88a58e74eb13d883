"""The secrets from `set_up`, a server's command and its variables are in no saved run, report, bundle or output."""

import shutil
from pathlib import Path
from typing import Any

import pytest
import sealed_server
import sealed_stores
from kv_project import splitbrain
from leaks import layers_of, leaking_files
from sealed_server import TOKEN
from traced import needs_tracer

from splitbrain import Fault, run
from splitbrain.bench.applications.variables import read_env_file
from splitbrain.bench.checking.runs.responses.forms import form_of
from splitbrain.bench.runtimes.actions import Completed, Crashed
from splitbrain.bench.runtimes.adapters.secret_mask import SecretMask
from splitbrain.reports.model.record import Finding
from splitbrain.support.masking import masked
from splitbrain.support.masking.mask import Mask
from splitbrain.support.units import SECOND
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.values import from_store

FAULTS = [Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)]
READS_TOKEN_FILE = """
from pathlib import Path
from sealed_stores import declare

def set_up(site):
    Path(__file__).with_name("settings.txt").read_text()
    return {"token": Path(__file__).with_name("bootstrap.txt").read_text()}

system = declare("crashes", set_up=set_up)
"""


def mask_of(**secrets: object) -> SecretMask:
    mask = SecretMask()
    mask.add(secrets)
    return mask


def test_masking_keeps_equal_responses_equal_and_errors_distinct() -> None:
    mask = mask_of(status="success", leader="db-1.internal")
    texts = ("success at db-1.internal", "success at db-2.internal", "failure at db-1.internal")
    write = {"operation": 0, "kind": "write", "key": "x", "server": "n1", "request": "", "meaning": "ok"}
    *successes, failure = (form_of(mask.apply(Exchange(**write, text=text)))[0] for text in texts)
    assert len(set(successes)) == 1
    assert failure not in successes


@pytest.mark.parametrize(
    ("secret", "stored", "is_kept"),
    [("abc123", "7_00abc123ff", True), ("kv_test_Zq81_Xw93", "kv_test_Zq81_Xw93", False)],
)
def test_only_a_corrupt_output_is_masked(secret: str, stored: str, is_kept: bool) -> None:
    read = Completed(0, "ok", from_store(stored))
    assert (mask_of(token=secret).events([read], is_store=True) == [read]) == is_kept


def test_an_adapters_output_is_masked_only_when_it_is_saved() -> None:
    read = Completed(0, "ok", TOKEN)
    assert mask_of(nested={"keys": [TOKEN]}).events([read], is_store=False) == [read]
    assert masked(TOKEN) != TOKEN


def test_the_secrets_of_a_launch_are_masked_unless_the_test_has_them() -> None:
    mask = SecretMask("options={'password': 'typed-numbat'}")
    variables = {"DB_PASSWORD": "marmalade", "API_KEY": "wombat-77", "ROOT_PASSWORD": "typed-numbat"}
    mask.add_launch([["server", "--requirepass", "quokka-5"]], variables)
    secrets = ["marmalade", "wombat-77", "quokka-5", "typed-numbat"]
    assert [secret for secret in secrets if mask.apply(secret) == secret] == ["typed-numbat"]
    assert [secret for secret in secrets if masked(secret) == secret] == ["marmalade", "typed-numbat"]


def test_the_secrets_of_an_env_file_are_masked(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("DB_PASSWORD=from-a-file-77\n")
    assert masked(read_env_file(tmp_path / ".env", {})["DB_PASSWORD"]).startswith("**")


def test_the_message_of_an_assertion_is_masked() -> None:
    finding = Finding(monitor=f"{TOKEN} is valid", sentence=TOKEN, node="n1", time=0, stack=(TOKEN,))
    assert TOKEN not in repr(mask_of(token=TOKEN).apply(finding))


def test_identifiers_and_common_values_are_not_masked() -> None:
    mask = mask_of(leader="frontend7", state="ok", index=1234567, empty="")
    crash = mask.apply(Crashed("frontend7", "frontend7 ok 1234567"))
    assert crash == Crashed("frontend7", f"{mask.apply('frontend7')} ok 1234567")
    assert "frontend7" not in crash.sentence


@needs_tracer
@pytest.mark.slow
class TestSavedRuns:
    @pytest.mark.parametrize(
        ("name", "grade"),
        [
            ("forgets", "invalid"),
            pytest.param("crashes", "crashed", marks=pytest.mark.long),
            pytest.param("corrupts", "invalid", marks=pytest.mark.long),
            pytest.param("stays_sealed", "unknown", marks=pytest.mark.long),
        ],
    )
    def test_no_file_of_a_run_has_the_secret(self, name: str, grade: str, tmp_path: Path, cli: Any) -> None:
        result = run(f"sealed_stores:{name}", tmp_path / "run", schedule=FAULTS, time="4s", seed=1, trials=False)
        assert result.grade == grade
        cli("show", str(result.directory), "--redacted", str(tmp_path / "shared.html"))
        assert (tmp_path / "shared.html").exists()
        assert leaking_files(tmp_path, TOKEN) == set()

    def test_a_secret_in_a_servers_variables_is_masked(self, tmp_path: Path) -> None:
        result = run("sealed_stores:prints_its_password", tmp_path / "run", faults="none", time="1s", seed=1)
        assert result.grade == "valid"
        assert (result.directory / "nodes" / "n1.log").read_text().startswith("**")
        assert leaking_files(tmp_path, sealed_stores.PASSWORD) == set()

    def test_administrative_operations_use_the_secret_without_leaking_it(self, tmp_path: Path) -> None:
        result = run("sealed_stores:forgets", tmp_path / "run", faults="admin", time="30s", rate=1, seed=1)
        details = " ".join(effect.detail for effect in result.record.effects)
        assert ": ok" in details
        assert "not with **" in details
        assert leaking_files(tmp_path, TOKEN) == set()

    @pytest.mark.long
    def test_the_scan_finds_an_unmasked_secret(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(Mask, "apply", lambda self, content: content)
        for name in ("forgets", "stays_sealed"):
            run(f"sealed_stores:{name}", tmp_path / name, schedule=FAULTS, time="4s", seed=1, trials=False)
        assert leaking_files(tmp_path, TOKEN) >= {"n1.log", "history.jsonl", "trace.json.gz", "report.html"}

    @pytest.mark.long
    def test_a_campaign_and_its_bundle_lack_the_secret(self, tmp_path: Path) -> None:
        for module in (sealed_server, sealed_stores):
            shutil.copy(module.__file__, tmp_path)
        (tmp_path / "kv.py").write_text(READS_TOKEN_FILE)
        (tmp_path / "bootstrap.txt").write_text(TOKEN)
        (tmp_path / "settings.txt").write_text("harmless")
        done = splitbrain(
            tmp_path, *["campaign", "kv.py", "--faults", "kill", "--time", "5s", "--seeds", "1", "-j1", "--keep-bundle"]
        )
        output = done.stdout + done.stderr
        assert "pass --include bootstrap.txt" in output
        assert TOKEN not in output
        (bundle,) = tmp_path.glob("runs/bundles/*.zip")
        assert b"harmless" in layers_of(bundle.read_bytes())
        assert leaking_files(tmp_path / "runs", TOKEN) == set()
