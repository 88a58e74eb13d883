"""The declaration of deduplicating_server.py."""

import sys
from dataclasses import replace

from splitbrain import Lines, store

PLAIN = Lines(
    write="set {client} {sequence} {key} {value}",
    append="append {client} {sequence} {key} {value}",
    read="get {client} {sequence} {key}",
    value="VALUE {value}",
    missing="NONE",
)
RETRYING = replace(PLAIN, retry=True)
SERVER = f"{sys.executable} -S {{here}}/deduplicating_server.py {{address}} {{port}}"

SETTINGS = {"port": 7000, "servers": 1, "durable": False, "failover": 0}

system = store(f"{SERVER} deduplicates closes", client=RETRYING, **SETTINGS)
plain = store(f"{SERVER} deduplicates", client=PLAIN, **SETTINGS)
quiet = store(f"{SERVER} deduplicates", client=RETRYING, **SETTINGS)
forgetful = store(f"{SERVER} repeats", client=RETRYING, **SETTINGS)
