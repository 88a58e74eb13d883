"""Agents on other machines, which are reached over SSH. The worlds `local` and `databases` start servers by them."""

from importlib.util import find_spec

from splitbrain.errors import UsageError

if find_spec("paramiko") is None:
    raise UsageError("--world remote needs paramiko: pip install 'splitbrain[remote]'")
