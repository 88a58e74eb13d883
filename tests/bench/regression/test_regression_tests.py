"""A kept test fails after harmless changes of its server, and passes after the fix."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import Fault, Request, Test
from splitbrain.bench.regression.regression_test import _constant, _quoted
from splitbrain.bench.regression.variations import shrunk_variations

SAVE, SYNC = 'fopen("data", "w");', 'fclose(file)) err(1, "write");'
HARMLESS = {
    "another name": [('"data"', '"store"')],
    "a folder": [('"data"', '"db/data"'), ("    load();", '    if (system("mkdir -p db")) return 1;\n    load();')],
    "a slower start": [("    load();", "    usleep(700000);\n    load();")],
    "a slower write": [("            save();", "            usleep(40000);\n            save();")],
    "a log": [(SAVE, f'{SAVE} FILE *log = fopen("audit", "a"); fputs("saving", log); fclose(log);')],
}
FIX = [(SAVE, 'fopen("new", "w");'), (SYNC, f'{SYNC} rename("new", "data"); int d = open(".", 0); fsync(d); close(d);')]


@pytest.fixture(scope="module")
def output_after_changes(tmp_path_factory):
    """Gives the output of the tutorial's kept test after changes to its server."""
    folder = tmp_path_factory.mktemp("kept")

    def python(words):
        return subprocess.run([sys.executable, "-m", *words.split()], cwd=folder, capture_output=True, text=True).stdout

    def build(changes):
        text = (folder / "kvd.c").read_text()
        for old, new in changes:
            assert old in text
            text = text.replace(old, new)
        subprocess.run(["cc", "-pthread", "-o", "kvd", "-x", "c", "-"], cwd=folder, input=text, text=True, check=True)

    python("splitbrain new kv --kind c")
    folder /= "kv"
    build([])
    python("splitbrain run kv.py --seed 1 --until-failure")
    python("splitbrain shrink")  # The next command begins at its result, and must still know the original run.
    python("splitbrain shrink --emit-test test_kept.py")
    return lambda changes: build(changes) or python("pytest -q test_kept.py")


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("change", HARMLESS)
def test_the_test_fails_after_a_harmless_change(change, output_after_changes):
    assert "1 failed" in output_after_changes(HARMLESS[change])


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_the_test_passes_after_the_fix_and_says_that_its_site_is_gone(output_after_changes):
    printed = output_after_changes(FIX)
    assert ("1 passed" in printed, printed.count("no server reaches")) == (True, 1)


def test_each_server_takes_the_leaders_place_together_with_its_client():
    cut = Fault(family="partition", shape="isolate", on="n2", at="1s", lasts="1s")
    requests = [Request("write", "x", 1, thread=4, at="1.5s"), Request("read", "x", thread=0, at="3s")]
    kept = Test("compacting_store:system", mode="simulated", servers=3, schedule=[cut], requests=requests)
    others = list(shrunk_variations(kept, 0))
    assert {each.schedule[0].on for each in others if each.seed == kept.seed} == {"n1", "n2", "n3"}
    for each in others:
        (fault,), (write, read) = each.schedule, each.requests
        assert f"n{write.thread % 3 + 1}" == fault.on != f"n{read.thread % 3 + 1}"
        assert fault.at < write.at < fault.at + fault.lasts < read.at


@pytest.mark.parametrize("text", ["plain", "it's", "a\nb", "it's\nsplit", "it's\0", 'a "b"', "a\\b"])
def test_an_emitted_string_literal_has_the_original_value(text):
    assert ast.literal_eval(_quoted(text)) == text


def test_an_emitted_test_uses_the_keywords_of_the_manual():
    test = Test("raft", seed=1, mode="real", fail_on="linearizable")
    source = _constant("TEST", test, Path())
    assert 'mode="real"' in source
    assert 'fail_on="linearizable"' in source
    namespace = {"Test": Test, "system": "raft"}
    exec(source, namespace)
    assert namespace["TEST"] == test
