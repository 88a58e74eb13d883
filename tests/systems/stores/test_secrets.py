"""The values that `set_up` returns are in no saved run, report, bundle or output."""

import gzip
import io
import json
import re
import shutil
import zipfile
import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote, quote_plus

import pytest
import sealed_server
import sealed_stores
from kv_project import splitbrain
from sealed_server import TOKEN
from traced import needs_tracer

from splitbrain import Fault, run
from splitbrain.bench.checking.runs.responses.forms import form_of
from splitbrain.bench.runtimes.actions import Completed, Crashed
from splitbrain.bench.runtimes.adapters.secret_mask import SecretMask
from splitbrain.reports.model.record import Finding
from splitbrain.support.units import SECOND
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.values import from_store

FAULTS = [Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)]
FRAGMENTS = [TOKEN[start : start + 12].encode() for start in range(len(TOKEN) - 11)]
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
    mask = mask_of(status="success", leader="10.0.0.1")
    texts = ("success at 10.0.0.1", "success at 10.0.0.2", "success at 10.0.0.12", "failure at 10.0.0.1")
    write = {"operation": 0, "kind": "write", "key": "x", "server": "n1", "request": "", "meaning": "ok"}
    *successes, failure = (form_of(mask.apply(Exchange(**write, text=text)))[0] for text in texts)
    assert len(set(successes)) == 1
    assert failure not in successes


def layers_of(data: bytes) -> Iterator[bytes]:
    """Yield the data, and everything that is compressed or Base64-encoded in it."""
    yield data
    inner = [b64decode(text[: len(text) // 4 * 4]) for text in re.findall(rb"[A-Za-z0-9+/]{24,}=*", data)]
    for decompress in (gzip.decompress, zlib.decompress):
        with suppress(OSError, EOFError, zlib.error):
            inner.append(decompress(data))
    if data.startswith(b"PK\3\4"):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            inner += map(archive.read, archive.namelist())
    for layer in filter(None, inner):
        yield from layers_of(layer)


def leaking_files(folder: Path) -> set[str]:
    contents = {path: b"\n".join(layers_of(path.read_bytes())) for path in folder.rglob("*") if path.is_file()}
    return {path.name for path, data in contents.items() if any(fragment in data for fragment in FRAGMENTS)}


def test_a_truncated_or_split_secret_is_masked() -> None:
    mask = mask_of(nested={"keys": [TOKEN]})
    for length in range(12, len(TOKEN) + 1):
        assert mask.apply(f"<{TOKEN[:length]}… {TOKEN[-length:]}>") == f"<{'*' * length}… {'*' * length}>"


def test_an_encoded_secret_is_masked() -> None:
    secret = 'pä"ss/w+r d\\1'
    mask = mask_of(password=secret)
    in_urls = quote(secret), quote(secret, safe=""), quote_plus(secret)
    for encoded in (*in_urls, json.dumps(secret)[1:-1], secret.encode().hex(), b64encode(secret.encode()).decode()):
        assert set(mask.apply(encoded).rstrip("=")) == {"*"}
    for user in ("a", "ab", "abc"):
        assert b"*" * 12 in mask.apply(b64encode(f"{user}:{secret}".encode()))


def test_both_sides_of_a_damaged_secret_are_masked() -> None:
    assert mask_of(token=TOKEN).apply(f"{TOKEN[:20]}?{TOKEN[21:]}{TOKEN}").strip("*") == "?"


@pytest.mark.parametrize(
    ("secret", "stored", "output"),
    [("abc123", "7_00abc123ff", "7 00abc123ff"), ("kv_test_Zq81_Xw93", "kv_test_Zq81_Xw93", "*" * 17)],
)
def test_only_a_corrupt_output_is_masked(secret: str, stored: str, output: str) -> None:
    read = Completed(0, "ok", from_store(stored))
    assert mask_of(token=secret).events([read], is_store=True) == [Completed(0, "ok", output)]


def test_the_message_of_an_assertion_is_masked() -> None:
    finding = Finding(monitor=f"{TOKEN} is valid", sentence=TOKEN, node="n1", time=0, stack=(TOKEN,))
    assert TOKEN not in repr(mask_of(token=TOKEN).apply(finding))


def test_identifiers_and_common_values_are_not_masked() -> None:
    mask = mask_of(leader="gateway1", state="ok", index=1234567, empty="")
    assert mask.apply(Crashed("gateway1", "gateway1 ok 1234567")) == Crashed("gateway1", "******** ok 1234567")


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
        assert leaking_files(tmp_path) == set()

    def test_administrative_operations_use_the_secret_without_leaking_it(self, tmp_path: Path) -> None:
        result = run("sealed_stores:forgets", tmp_path / "run", faults="admin", time="30s", rate=1, seed=1)
        details = " ".join(effect.detail for effect in result.record.effects)
        assert ": ok" in details
        assert "not with ****" in details
        assert leaking_files(tmp_path) == set()

    @pytest.mark.long
    def test_the_scan_finds_an_unmasked_secret(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(SecretMask, "add", lambda self, secrets: None)
        for name in ("forgets", "stays_sealed"):
            run(f"sealed_stores:{name}", tmp_path / name, schedule=FAULTS, time="4s", seed=1, trials=False)
        assert leaking_files(tmp_path) >= {"n1.log", "history.jsonl", "trace.json.gz", "report.html"}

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
        assert leaking_files(tmp_path / "runs") == set()
