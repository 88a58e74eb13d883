"""The switch for native code. Each native module has a twin in Python, which serves where the module is not built."""

import os
from typing import Final

WANTED: Final = os.environ.get("SPLITBRAIN_KERNEL") != "python"
"""False if the user has turned native code off."""
