"""Locks and semaphores. A state is (the holding processes, the next fencing token or None)."""

from .specification import ACK, Specification


def _lock(name, permits=1, is_reentrant=False, first_token=None):
    def apply(state, call):
        holders, token = state
        is_holder = call.process in holders
        if call.f == "release":
            if not is_holder:
                return None
            position = holders.index(call.process)
            return ACK, (holders[:position] + holders[position + 1 :], token)
        if len(holders) >= permits and not (is_reentrant and is_holder):
            return None
        holders = (*holders, call.process)
        return (ACK, (holders, None)) if token is None else (token, (holders, token + 1))

    return Specification(name, ((), first_token), apply, _draw, keeps_process=True)


def _draw(client, state):
    holders, _ = state
    releases = client.process in holders and client.random.random() < 0.85
    return ("release" if releases else "acquire"), None


MUTEX = _lock("mutex")
REENTRANT_MUTEX = _lock("reentrant-mutex", is_reentrant=True)
SEMAPHORE = _lock("semaphore", permits=2)
FENCED_MUTEX = _lock("fenced-mutex", first_token=1)
FENCED_FROM_ZERO = _lock("fenced-from-zero", first_token=0)
