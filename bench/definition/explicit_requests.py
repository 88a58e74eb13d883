"""Converts and validates `Test.requests`, the operations that a user specifies instead of the workload's."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.histories.value import to_key, to_value
from splitbrain.support.units import SECOND, length_of

from .generators import Request


def to_request(position: int, argument: object) -> Request:
    """Validate a Request or its JSON mapping, and normalize its values as in histories.

    Raises UsageError that names the `position` of a request with invalid fields.
    """
    request = argument
    if isinstance(argument, Mapping):
        try:
            request = Request(**argument)
        except TypeError as error:
            # Drop the prefix `Request.__init__() ` from Python's message.
            raise UsageError(f"request {position}: {str(error).partition(') ')[2] or error}") from None
    if not isinstance(request, Request):
        raise argument_error("requests must be a list of splitbrain.Request", argument)

    try:
        request = replace(request, key=to_key(request.key), input=to_value(request.input))
        # An integer is already in nanoseconds. Other values are durations such as "3s".
        if request.at is not None and type(request.at) is not int:
            request = replace(request, at=length_of("at", request.at))
        if request.timeout is not None:
            request = replace(request, timeout=length_of("timeout", request.timeout))
        if request.pause != 0:
            request = replace(request, pause=length_of("pause", request.pause))
    except (HistoryError, UsageError) as problem:
        raise UsageError(f"request {position}: {problem}") from None
    if not isinstance(request.f, str) or not request.f:
        raise UsageError(f"request {position}: f is {request.f!r}: expected an operation name")
    for name, number in (("thread", request.thread), ("at", request.at)):
        if number is not None and (not isinstance(number, int) or isinstance(number, bool) or number < 0):
            raise UsageError(f"request {position}: {name} is {number!r}: expected an integer or None")
    if not isinstance(request.new_client, bool):
        raise UsageError(f"request {position}: new_client is {request.new_client!r}: expected True or False")
    return request


def require_possible(requests: Iterable[Request], clients: int, time: int) -> None:
    """Raise UsageError for the first request that names a nonexistent client or a time after fault injection."""
    for position, request in enumerate(requests):
        if request.thread is not None and request.thread >= clients:
            raise UsageError(
                f"request {position} has thread {request.thread}, but the {clients} clients are numbered from 0"
            )
        if request.at is not None and request.at >= time:
            raise UsageError(
                f"request {position} is scheduled at {request.at / SECOND:g} s, but faults end at {time / SECOND:g} "
                "s: increase `time`, or omit `at` to send the request after the faults"
            )
