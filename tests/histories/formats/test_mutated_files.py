"""A damaged file of any kind gives no internal error, and the same outcome with and without native code."""

import json
import os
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


def outcomes(kernel, count):
    command = [sys.executable, mutated_files.__file__, "0", str(count)]
    done = subprocess.run(command, env={**os.environ, "SPLITBRAIN_KERNEL": kernel}, capture_output=True, check=True)
    return [*map(json.loads, done.stdout.splitlines())]


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.timeout(300)
@pytest.mark.parametrize("each", [12, pytest.param(60, marks=pytest.mark.long)])
def test_native_code_and_python_agree_on_mutants(each):
    count = each * len(mutated_files.SAMPLES)
    native, python = outcomes("", count), outcomes("python", count)
    codes = Counter(code for _, _, code, *_ in native)
    assert codes.total() == count
    assert codes.keys() == {0, 1, 2, BAD_INPUT}, [each for each in native if each[2] == OWN_ERROR]
    assert min(codes[0], codes[1], codes[BAD_INPUT]) > count // 20
    assert [pair for pair in zip(native, python, strict=True) if pair[0] != pair[1]] == []
