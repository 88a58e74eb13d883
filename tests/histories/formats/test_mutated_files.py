"""A damaged file of any kind gives no internal error, and the same outcome with and without the native readers."""

import json
import subprocess
import sys
from collections import Counter

import mutated_files
import pytest

from splitbrain.bench.exit_codes import BAD_INPUT, OWN_ERROR


@pytest.mark.parametrize("name", mutated_files.SAMPLES)
def test_each_sample_is_checked(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    _, error, grade, *_ = mutated_files.outcome(name, mutated_files.SAMPLES[name])
    assert (grade in ("valid", "invalid", "vacuous"), error) == (True, "")


def outcomes(count, *flags):
    command = [sys.executable, mutated_files.__file__, "0", str(count), *flags]
    done = subprocess.run(command, capture_output=True, check=True)
    return [*map(json.loads, done.stdout.splitlines())]


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.timeout(300)
@pytest.mark.parametrize("each", [12, pytest.param(60, marks=pytest.mark.long)])
def test_the_native_and_general_readers_agree_on_mutants(each):
    count = each * len(mutated_files.SAMPLES)
    native, general = outcomes(count), outcomes(count, "--general")
    codes = Counter(code for _, _, code, *_ in native)
    assert codes.total() == count
    assert codes.keys() == {0, 1, 2, BAD_INPUT}, [each for each in native if each[2] == OWN_ERROR]
    assert min(codes[0], codes[1], codes[BAD_INPUT]) > count // 20
    assert [pair for pair in zip(native, general, strict=True) if pair[0] != pair[1]] == []
