"""Recognizes a system that cleanly refuses a size or a large value, and so has not failed.

A refusal is an error response, or an ordinary exit at startup. A timeout, a closed connection, an exception and a wrong
result are failures.
"""

from splitbrain.errors import ContractError, UsageError
from splitbrain.systems.database import READS

from ..pipeline.run import RunResult
from ..runner.startup.warm_up_error import WarmUpError
from ..runtimes.crashes.crash import CrashError


def refuses_to_start(error: ContractError | UsageError) -> bool:
    """Return whether the declaration rejected the test, or a server exited without a signal or a stack trace."""
    if isinstance(error, CrashError):
        return error.origin is not None and error.origin.is_ordinary_exit
    return isinstance(error, UsageError) and not isinstance(error, WarmUpError)


def refuses_warm_up(error: ContractError | UsageError) -> bool:
    return isinstance(error, WarmUpError) and error.is_refusal


def only_refuses_requests(result: RunResult) -> bool:
    """Return whether a run without faults failed only its liveness check, because the system refused requests."""
    if result.found_by != ("liveness",) or result.record.faults_begun:
        return False
    operations = result.history.operations
    written_keys = {op.key for op in operations if op.outcome == "ok" and op.f not in READS}
    served_clients = {op.node for op in operations if op.outcome == "ok"}
    since = result.record.liveness.since or 0
    unserved = [op for op in operations if op.outcome != "ok" and op.invoked >= since]
    # A system that has accepted a write and a client must let that client read it.
    withholds_data = any(op.f in READS and op.key in written_keys and op.node in served_clients for op in unserved)
    # Compare requests, not attempts, because the liveness bound may cut the last attempt short.
    requests = {(op.f, op.key) for op in unserved}
    refused = {(op.f, op.key) for op in unserved if op.outcome == "fail" or op.index in result.rejected}
    return bool(requests) and requests == refused and not withholds_data
