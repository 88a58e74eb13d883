"""The switch for native code. A Python equivalent is used when a native module is disabled or not built."""

import os
from typing import Final

ENABLED: Final = os.environ.get("SPLITBRAIN_KERNEL") != "python"
"""False if the user has turned native code off."""
