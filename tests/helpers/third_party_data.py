"""The locations of other projects' histories, which are not in the repository."""

import os
from pathlib import Path

DATA = Path(os.environ.get("SPLITBRAIN_DATA") or Path(__file__).parents[2] / "../shared/data").resolve()
TRANSACTIONS = DATA.parent / "transactions"


def skip_reason(folder: Path) -> str:
    return f"no third-party histories in {folder} (set SPLITBRAIN_DATA)"
