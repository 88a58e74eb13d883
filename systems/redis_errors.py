"""The error codes that Redis sends instead of executing a command.

Source: Redis's `processCommand` (src/server.c) and `clusterRedirectClient` (src/cluster.c). Within a script, it raises
them only before the first write (src/script.c). Any other error, such as a proxy's, may follow a write.
"""

import re
from typing import Final

WRONG_SERVER_ERRORS: Final = ("MOVED", "READONLY", "LOADING", "MASTERDOWN", "CLUSTERDOWN")
"""Another server may accept the command. `store` relies only on these, because its server need not be Redis."""
DEFINITE_ERRORS: Final = (*WRONG_SERVER_ERRORS, "ASK", "TRYAGAIN", "NOREPLICAS", "OOM", "MISCONF", "BUSY", "NOPERM")

# Redis 6 wraps a script's error: `ERR Error running script (call to f_1a): @user_script:4: @user_script: 4: -OOM …`.
_SCRIPT_WRAPPER: Final = re.compile(r"^ERR Error running script \(call to \w+\): (@user_script: ?\d+: )+-")


def is_definite(reply: str) -> bool:
    """Return whether an error reply, such as "OOM command not allowed", means that the command had no effect."""
    code, _, _ = _SCRIPT_WRAPPER.sub("", reply).partition(" ")
    return code in DEFINITE_ERRORS
