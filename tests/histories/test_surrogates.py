"""Half of an emoji in a value costs neither the verdict nor its explanation."""

import json

import pytest

from splitbrain import check
from splitbrain.bench.exit_codes import INVALID
from splitbrain.histories.surrogates import without_lone_surrogates


def records(*values):
    *written, read = values
    operations = [*({"op": "write", "in": value} for value in written), {"op": "read", "out": read}]
    return [{"client": 0, **each, "call": 2 * index, "return": 2 * index + 1} for index, each in enumerate(operations)]


@pytest.mark.parametrize("values", [("a\ud83d", "b", "a\ud83d"), ("b", "\ude00a", "b")], ids=["first", "later"])
def test_a_violation_has_its_counterexample_and_its_page(values, cli, tmp_path):
    path, page = tmp_path / "history.jsonl", tmp_path / "report.html"
    path.write_text("".join(json.dumps(record) + "\n" for record in records(*values)))
    result = cli("check", path, "--json", "--report", page)
    assert result.exit_code == INVALID
    assert json.loads(result.stdout)["evidence"]
    assert page.exists()


@pytest.mark.parametrize("read", ["a\ud83d", f"a{chr(0xD83E)}", f"a{chr(0xFFFD)}", "a\\ud83d", "a"], ids=ascii)
def test_a_surrogate_equals_only_itself(read):
    assert (check(records("b", "a\ud83d", read)).grade == "valid") == (read == "a\ud83d")


@pytest.mark.parametrize("text", [rb'"\ud83d\ude00"', rb'"\\ud83d"', rb'"\ud7ff"'])
def test_other_escapes_are_kept(text):
    assert without_lone_surrogates(text) == text
