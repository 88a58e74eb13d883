"""The routes by which recorded calls reach a checker. Each returns the verdict and its reason."""

import json
from dataclasses import replace
from tempfile import NamedTemporaryFile

from msgspec import structs

from splitbrain import Budget, History, NemesisEvent, Operation, save
from splitbrain.bench.checking.files.check_history import check_history
from splitbrain.checkers.checker import StreamedChecker

BUDGET = Budget(configurations=200_000)


def through_history(calls, options):
    return _check(history_of(calls), options).grade_and_reason


def through_records(calls, options, has_clients=True):
    """Write one JSON record per operation, as the manual suggests. Without an `outcome` field, C++ reads the file."""
    has_failures = any(call.outcome == "fail" for call in calls)
    with NamedTemporaryFile("w", suffix=".jsonl") as file:
        for call in calls:
            record = {"client": call.process, "op": call.f, "key": call.key, "in": call.input, "out": call.output}
            record |= {"call": call.start, "return": None if call.outcome == "info" else call.end}
            if has_failures:
                record["outcome"] = call.outcome
            if not has_clients:
                del record["client"]
            file.write(json.dumps(record) + "\n")
        file.flush()
        if options.workload is not None:  # Otherwise the reader asks what the server in a final read's input means.
            options = structs.replace(options, fields="input=in")
        return _check(file.name, options).grade_and_reason


def through_anonymous_records(calls, options):
    return through_records(calls, options, has_clients=False)


def through_saved_file(calls, options):
    """Use Splitbrain's own format, whose header has the initial value."""
    history = history_of(calls)
    if options.initial is not None:
        history = replace(history, initial=json.loads(options.initial))
    with NamedTemporaryFile(suffix=".jsonl") as file:
        save(history, file.name)
        return _check(file.name, structs.replace(options, initial=None)).grade_and_reason


def through_stream(calls, options):
    """Feed the events one by one, as during a run. If a checker cannot stream, the final check decides."""
    final = _check(history_of(calls), options)
    checkers = final.choice.checkers
    if not final.verdicts[0].judged or not all(isinstance(checker, StreamedChecker) for checker in checkers):
        return final.grade_and_reason
    streams = [checker.stream() for checker in checkers]
    for event in final.choice.history.events():
        if any(stream.feed(event) is not None for stream in streams):
            return "invalid", f"the live check stopped at {event}"
    if final.grade == "invalid" and not any(stream.given_up for stream in streams):
        return "valid", "the live check found no violation"
    return final.grade_and_reason


def routes_for(profile):
    routes = [through_history, through_records]
    if not profile.reuses_processes:  # Splitbrain's own events never continue a process after a timeout.
        routes.append(through_saved_file)
        if profile.is_unambiguous and not profile.has_ties:  # As in a run, which also knows the order of its events.
            routes.append(through_stream)
    return routes


def history_of(calls):
    operations = [
        Operation(
            index=index,
            process=call.process,
            f=call.f,
            key=call.key,
            input=call.input,
            output=call.output,
            outcome=call.outcome,
            call=call.start,
            invoked=call.start,
            return_=call.end,
            completed=None if call.outcome == "info" else call.end,
        )
        for index, call in enumerate(calls)
    ]
    return History(operations, [NemesisEvent(what="heal", time=0)])


def _check(source, options):
    """Return the first result, which has the verdict but no counterexample yet."""
    return next(check_history(source, options, BUDGET))
