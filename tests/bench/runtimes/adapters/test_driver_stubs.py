"""A remote host has only msgspec, and must still load every adapter to start its servers."""

import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

import splitbrain

HOST = """
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.adapters.driver_stubs import without_drivers
from splitbrain.systems.external.catalogue import DATABASES

for name in DATABASES:
    assert without_drivers(lambda: catalogue.system(name)).database.programs is not None
from splitbrain.systems.external.redis.link import Redis
Redis()
"""


@pytest.mark.slow
def test_adapters_load_without_their_drivers_and_a_call_says_what_is_missing(tmp_path: Path) -> None:
    for package in (msgspec, splitbrain):
        (tmp_path / package.__name__).symlink_to(package.__path__[0])
    done = subprocess.run([sys.executable, "-SE", "-c", HOST], cwd=tmp_path, capture_output=True, text=True)
    assert done.stderr.endswith("the adapter calls redis.Redis on this host: install it there\n"), done.stderr
