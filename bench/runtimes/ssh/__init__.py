"""Agents on remote hosts, reached over SSH. The `local` and `adapters` runtimes use them to start servers."""

from importlib.util import find_spec

from splitbrain.errors import UsageError
from splitbrain.support.installation import install_command

if find_spec("paramiko") is None:
    raise UsageError(f"--mode remote needs paramiko: {install_command('splitbrain[remote]')}")
