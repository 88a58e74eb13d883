"""Agents on other machines, which are reached over SSH. The worlds `local` and `databases` start servers by them."""

from importlib.util import find_spec

from splitbrain.errors import UsageError
from splitbrain.support.installation import install_command

if find_spec("paramiko") is None:
    raise UsageError(f"--mode remote needs paramiko: {install_command('splitbrain[remote]')}")
