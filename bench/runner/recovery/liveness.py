"""Request generators that check whether a system serves its clients again after the faults end.

A *probe* is one type of operation (`f`), which is retried until it succeeds. It is *missed* if that takes longer than
the system's liveness `bound`. With `Probes` every client must succeed, and with `AnyClientProbes` one is enough.

For example, the bound is 10 s and the `timeout` 1 s. A write that gets no response is abandoned after 5 s, half the
bound. Further attempts get 1 s each, until the probe is missed at 10 s. A rejected attempt is retried after a pause.

`ProbeAttempts` chooses the request of each attempt. It may first send a read of the key, and *postpone* the probe.
"""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace

from splitbrain.histories.operation import Value
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.support.units import MILLISECOND, NEVER, SECOND

from ...definition.generators import DONE, Context, Request, Step, Update, Wait, soonest
from .keyed_probes import KeyedProbes
from .probe_attempts import ProbeAttempts

type Probe = Callable[[], Request]


class Probes:
    """A generator in which each thread retries each of its probes until it succeeds, for at most `bound` ns each.

    Args:
        timeout: If set, an attempt ends at half the bound or after this timeout, whichever is later. Otherwise a
            session could wait on a dead connection although a new one would be served.
        is_stranded: Whether a thread's own server is gone. Such a thread gives up at its first failure.
        backs_off: Whether the short pauses between attempts grow.
        slow: The operations that get the whole bound for one attempt.
        key_reads: Reads that must succeed before a probe may change their keys.
        keyed: Builds retries on the same key. Without it, each retry is a new request from the probe's factory.
        stops_when_stuck: Whether to skip the remaining probes once one was missed, and no thread has succeeded for a
            whole bound. This sets `is_stuck`. Until a probe is missed, it changes nothing.
    """

    MIN_PAUSE_NS = 50 * MILLISECOND

    def __init__(
        self,
        probes: Mapping[int, Sequence[Probe]],
        bound: int,
        timeout: int | None = None,
        is_stranded: Callable[[int], bool] = lambda thread: False,
        *,
        backs_off: bool = False,
        slow: Collection[str] = (),
        key_reads: Sequence[Request] = (),
        keyed: KeyedProbes | None = None,
        stops_when_stuck: bool = False,
    ) -> None:
        self.is_stuck = False
        self._stops_when_stuck = stops_when_stuck
        self._last_success_at = 0
        self._attempts = ProbeAttempts(key_reads, keyed)
        self._backs_off = backs_off
        self._slow = slow
        self._timeout = timeout
        self._is_stranded = is_stranded
        self.stranded: set[int] = set()
        self._missed: dict[tuple[str, str], list[int]] = {}
        """The threads that missed the bound, by operation type and last rejection."""
        self._bound = bound
        self._remaining = {thread: list(factories) for thread, factories in probes.items()}
        """The probes that each thread has yet to pass; the first is the current one."""
        self._current_f: dict[int, str] = {}
        self._current_key: dict[int, Value] = {}
        self.missed_keys: dict[Value, None] = {}
        """The keys of the missed probes' last attempts, as an ordered set."""
        self.has_passed_any = False
        self._last_rejection: dict[int, str] = {}
        self._errors: dict[int, Counter[str]] = {thread: Counter() for thread in probes}
        """The errors of the tries of each thread's current probe."""
        self._missed_errors: Counter[str] = Counter()
        self._first_tried_at: dict[int, int] = {}
        """When each thread first tried its current probe: its time counts from there, however often it is repeated."""
        self._retry_at: dict[int, int] = {}
        """When each thread may try again."""
        self.since: int | None = None
        """When the first probe of `missed` was first tried."""

    @property
    def missed(self) -> tuple[str, ...]:
        """One message per operation type and last rejection, listing the clients that missed the bound."""
        return tuple(
            self._sentence(f, rejection, sorted(set(threads))) for (f, rejection), threads in self._missed.items()
        )

    @property
    def reason(self) -> str:
        """The operation of the first missed probe, and the error with which the system refused it."""
        f, refusal = next(iter(self._missed))
        return f + normalize_message(refusal)

    @property
    def most_common_error(self) -> str:
        """The most common error of the missed probes that `missed` does not already quote, or ""."""
        return max(self._missed_errors, key=self._missed_errors.__getitem__, default="")

    @property
    def kinds(self) -> frozenset[str]:
        """The operation types of the missed probes."""
        return frozenset(f for f, _ in self._missed)

    def next(self, context: Context) -> Step:
        free = set(context.free)
        waits = [Wait()] if any(thread not in free for thread in context.threads) else []
        for thread in filter(free.__contains__, context.threads):
            if self._remaining[thread] and context.now >= self._probe_deadline(thread, context.now):
                self._give_up(thread)
            self.is_stuck |= context.now >= self._stuck_at
            if self.is_stuck or not self._remaining[thread]:
                continue
            if context.now >= self._retry_at.get(thread, 0):
                self._first_tried_at.setdefault(thread, context.now)
                request = self._attempts.request(thread, self._remaining[thread][0])
                self._current_f[thread] = request.f
                return replace(request, thread=thread)
            waits.append(Wait(self._retry_at[thread]))
        return soonest(waits)

    def update(self, update: Update) -> None:
        if update.completion is None:
            return
        thread = update.thread
        self._current_key[thread] = update.op.key
        self._attempts.update(update)
        if update.completion.outcome == "ok":
            self._last_success_at = update.completion.time
        if self._attempts.has_postponed(thread):  # The inserted read does not count against the probe's bound.
            self._first_tried_at[thread] += update.completion.time - update.op.time
        elif update.completion.outcome == "ok":
            self.has_passed_any = True
            del self._remaining[thread][0]
            self._first_tried_at.pop(thread, None)
            self._errors[thread].clear()
        elif self._is_stranded(thread):
            self.stranded.add(thread)
            self._remaining[thread].clear()
        else:
            # A *rejection* is a definite failure with an error, stored as a suffix for the message.
            rejection = update.completion.outcome == "fail" and update.completion.error
            self._last_rejection[thread] = f": {rejection}" if rejection else ""
            if update.completion.error:
                self._errors[thread][update.completion.error] += 1
            now = update.completion.time
            end = self._probe_deadline(thread, 0)  # The probe has been tried, so the 0 is unused.
            elapsed = now - self._first_tried_at[thread] if self._backs_off else 0
            self._retry_at[thread] = min(now + retry_pause(elapsed, end - now), end)

    def deadline(self, thread: int, now: int) -> int:
        """Return the deadline of an attempt that the thread starts now."""
        if self._timeout is None or self._current_f.get(thread) in self._slow:
            deadline = self._probe_deadline(thread, now)
        else:
            deadline = _attempt_deadline(self._first_tried_at.get(thread, now), now, self._bound, self._timeout)
        return min(deadline, self._stuck_at)

    @property
    def _stuck_at(self) -> int:
        """When the probes end, unless a request succeeds first."""
        return self._last_success_at + self._bound if self._stops_when_stuck and self._missed else NEVER

    def _probe_deadline(self, thread: int, now: int) -> int:
        """Return the deadline of the thread's current probe. A probe that starts now has the whole bound."""
        return self._first_tried_at.get(thread, now) + self._bound

    def _sentence(self, f: str, rejection: str, threads: Sequence[int]) -> str:
        first, *others = (f"c{thread}" for thread in threads)
        also = f" (same for {', '.join(others)})" if others else ""
        return f"client {first}: no {f} succeeded within {self._bound / SECOND:g} s{rejection}{also}"

    def _give_up(self, thread: int) -> None:
        """Record the thread's current probe as missed, and move on to its next one."""
        self._attempts.give_up(thread)
        self.missed_keys[self._current_key[thread]] = None
        del self._remaining[thread][0]
        quoted = self._last_rejection.get(thread, "").removeprefix(": ")
        del self._errors[thread][quoted]
        self._missed_errors += self._errors[thread]
        self._errors[thread].clear()
        first_tried_at = self._first_tried_at.pop(thread)
        self.since = first_tried_at if self.since is None else self.since
        self._missed.setdefault((self._current_f[thread], self._last_rejection.get(thread, "")), []).append(thread)


class AnyClientProbes:
    """A generator that retries each probe until any client succeeds, for at most `bound` ns each.

    It tests availability while servers are down. One client tries first. It may be waiting for one of them, so after
    `alone_for`, by default half the bound, all clients try, each attempt with `timeout` and in a new session.
    `missed` describes the probe that never
    succeeded, and `since` is when it was first tried. If each probe tests one key, `keys` lists them for that
    message. The other keyword arguments are as for `Probes`.
    """

    def __init__(
        self,
        probes: Sequence[Probe],
        first: int,
        bound: int,
        timeout: int,
        *,
        keys: Sequence[Value] = (),
        alone_for: int | None = None,
        backs_off: bool = False,
        key_reads: Sequence[Request] = (),
        keyed: KeyedProbes | None = None,
    ) -> None:
        self._attempts = ProbeAttempts(key_reads, keyed, is_shared=True)
        self._backs_off = backs_off
        self.missed: tuple[str, ...] = ()
        self.since: int | None = None
        self.uses_all_clients = False
        self.longest_wait = 0
        """The longest time that a probe has needed, or has been tried for."""
        self._alone_for = bound // 2 if alone_for is None else alone_for
        self._probes = probes
        self._keys = keys
        self._first_thread = first
        self._bound = bound
        self._timeout = timeout
        self._passed_count = 0
        self._first_tried_at: int | None = None
        """When the current probe was first tried."""
        self._probe_by_thread: dict[int, int] = {}
        """The number of the probe that each thread has invoked last."""
        self._retry_at: dict[int, int] = {}
        self._current_f = self._last_rejection = ""

    @property
    def reason(self) -> str:
        """As for `Probes`."""
        return self._current_f + normalize_message(self._last_rejection)

    def next(self, context: Context) -> Step:
        if self.missed or self._passed_count == len(self._probes):
            return DONE
        now = context.now
        first_tried_at = self._first_tried_at = now if self._first_tried_at is None else self._first_tried_at
        all_join_at = first_tried_at + self._alone_for
        end = first_tried_at + self._bound
        if now >= end:
            self.since, self.longest_wait = first_tried_at, now - first_tried_at
            seconds = self._bound / SECOND
            subject = self._current_f + (f" on key {self._keys[self._passed_count]}" if self._keys else "")
            self.missed = (f"no {subject} from any client succeeded within {seconds:g} s{self._last_rejection}",)
            return DONE
        self.uses_all_clients = self.uses_all_clients or now >= all_join_at
        eligible = [thread for thread in context.free if self.uses_all_clients or thread == self._first_thread]
        for thread in eligible:
            if now >= self._retry_at.get(thread, 0):
                request = self._attempts.request(thread, self._probes[self._passed_count])
                self._probe_by_thread[thread] = self._passed_count
                self._current_f = request.f
                return replace(request, thread=thread)
        return Wait(
            min([end if self.uses_all_clients else all_join_at, *(self._retry_at[thread] for thread in eligible)])
        )

    def update(self, update: Update) -> None:
        completion = update.completion
        # Ignore a late response to a probe that another client has already passed.
        if completion is None or self._probe_by_thread[update.thread] != self._passed_count:
            return
        self._attempts.update(update)
        if completion.outcome == "ok" and self._first_tried_at is not None:
            self.longest_wait = max(self.longest_wait, completion.time - self._first_tried_at)
        if self._attempts.has_postponed(update.thread):
            self._first_tried_at = None  # The inserted read was served, so the probe's bound starts now.
            return
        if completion.outcome == "ok":
            self._attempts.start_next_probe()
            self._passed_count += 1
            self._first_tried_at = None
            self._last_rejection = ""
            return
        elapsed = 0 if self._first_tried_at is None or not self._backs_off else completion.time - self._first_tried_at
        left = (self._bound if self.uses_all_clients else self._alone_for) - elapsed
        self._retry_at[update.thread] = completion.time + retry_pause(elapsed, left)
        if completion.outcome == "fail" and completion.error:
            self._last_rejection = f": {completion.error}"

    def deadline(self, thread: int, now: int) -> int:
        """Return the deadline of an attempt that the thread starts now."""
        first_tried_at = now if self._first_tried_at is None else self._first_tried_at
        if self.uses_all_clients and thread != self._first_thread:
            return min(now + self._timeout, first_tried_at + self._bound)
        return _attempt_deadline(first_tried_at, now, self._bound, self._timeout)


class LastProbes:
    """A generator in which each free thread sends the probe once more, in a new session, after a time limit.

    The earlier attempts may have asked the wrong server, or have waited on a dead connection.
    """

    def __init__(self, probe: Probe, timeout: int) -> None:
        self._probe = probe
        self._timeout = timeout
        self._threads: set[int] = set()
        self._end = self._open_count = 0

    def next(self, context: Context) -> Step:
        self._end = self._end or context.now + self._timeout
        for thread in context.free:
            if thread not in self._threads:
                self._threads.add(thread)
                return replace(self._probe(), thread=thread, new_client=True)
        return Wait(self._end) if self._open_count and context.now < self._end else DONE

    def update(self, update: Update) -> None:
        self._open_count += 1 if update.completion is None else -1

    def deadline(self, thread: int, now: int) -> int:
        return self._end


def retry_pause(elapsed: int, left: int) -> int:
    """Return the pause before a retry, given the `elapsed` time and the time `left`.

    A rejection is quick but costs CPU time, so pauses grow. They shrink again near the end, because a system that
    recovers just in time has met its guarantee.
    """
    return max(Probes.MIN_PAUSE_NS, min(elapsed // 4, left // 2))


def _attempt_deadline(first_tried_at: int, now: int, bound: int, timeout: int) -> int:
    """Return the deadline of an attempt that starts now, for a probe first sent at `first_tried_at`."""
    return min(max(first_tried_at + bound // 2, now + timeout), first_tried_at + bound)
