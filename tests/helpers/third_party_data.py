"""The locations of other projects' histories and servers, which are not in the repository."""

import os
from pathlib import Path

import pytest

SHARED = (Path(__file__).parents[2] / "../shared").resolve()
DATA = Path(os.environ.get("SPLITBRAIN_DATA") or SHARED / "data").resolve()
TRANSACTIONS = DATA.parent / "transactions"
SERVERS = SHARED / "servers"


def require(path: Path) -> Path:
    """Return the path if it exists. Otherwise skip the test or module in a plain clone, and fail it beside `SHARED`."""
    if path.exists():
        return path
    if SHARED.is_dir():
        pytest.fail(f"{path} is missing, although {SHARED} exists", pytrace=False)
    pytest.skip(f"no third-party data in {path} (see SPLITBRAIN_DATA in CONTRIBUTING.md)", allow_module_level=True)
