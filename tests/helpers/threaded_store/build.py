"""The fixture that compiles store.c. It has its own module, because simulated clients import the declarations."""

import subprocess
from pathlib import Path

import pytest
from traced import require


@pytest.fixture(scope="module")
def compiled(tmp_path_factory):
    require("cc")
    program = tmp_path_factory.mktemp("threaded_store") / "store"
    subprocess.run(["cc", "-g", "-pthread", "-o", program, Path(__file__).with_name("store.c")], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("THREADED_STORE", str(program))
        yield
