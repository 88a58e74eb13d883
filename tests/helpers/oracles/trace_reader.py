"""Compares a stored trace with the run's other files. It reads plain JSON, and shares no code with the trace."""

import gzip
import json
from collections import Counter
from copy import deepcopy


def stored_trace(directory):
    return json.loads(gzip.decompress((directory / "trace.json.gz").read_bytes()))


def assert_recorded(result):
    """Every row of the result is an event of the trace, and every event is in the event log, history or record."""
    trace, record = stored_trace(result.directory), result.record
    plain = result.directory / "messages.jsonl"
    log = plain.read_bytes() if plain.exists() else gzip.decompress(plain.with_suffix(".jsonl.gz").read_bytes())
    lines = log.splitlines()
    events = {event["id"]: event for event in trace["events"]}
    assert list(events) == sorted(event["id"] for event in trace["events"])
    for field in ("time", "position"):
        values = [event[field] for event in trace["events"] if field in event]
        assert values == sorted(values), field
    for window in trace["windows"]:
        assert all(id in events for id in range(window["first"], window["last"] + 1))

    kinds = {"start": "fault", "stop": "heal", "heal": "heal"}
    others = Counter((kinds.get(each.what), each.time, each.unit) for each in result.history.nemesis)
    others.update(("violation", each.time, each.node) for each in record.findings)
    others.update(("crash", each.time, each.node or None) for each in record.crashes)
    others.update(
        ("complete", each.completed, each.index) for each in result.history.operations if each.outcome != "ok"
    )
    others["violation", record.ended_at, None] += (not record.liveness.met) + (not all(result.verdicts))
    for event in trace["events"]:
        if "position" in event:
            _assert_is_line(event, json.loads(lines[event["position"]]), events)
        elif event["kind"] == "log":
            log = result.directory / "nodes" / f"{event['node']}.log"
            assert f"{event['time'] / 1e9:.6f} {event['text']}".splitlines()[0] in log.read_text()
        else:
            identity = event["kind"], event["time"], event.get("fault", event.get("operation", event.get("node")))
            others[identity] -= 1
            assert others[identity] >= 0, event

    assert sum(row.is_failure for row in record.story.sentences) == 1
    for row in (*record.story.sentences, *record.story.events):
        assert (row.time, row.node) == (events[row.position]["time"], events[row.position].get("node", ""))


def rebuilt_states(trace):
    """The position of each event within a window, with the state of its node after it. The state changes in place."""
    for window in trace["windows"]:
        states = deepcopy(window["snapshots"])
        for event in trace["events"]:
            if window["first"] <= event["id"] <= window["last"] and "position" in event:
                for change in event.get("changes", ()):
                    _apply(states[event["node"]], deepcopy(change))
                yield event["position"], states[event["node"]]


def unordered(value):
    """The value with the elements of its sets in one order."""
    if isinstance(value, list):
        return [unordered(item) for item in value]
    if isinstance(value, dict):
        return {key: sorted(item, key=repr) if key == "$set" else unordered(item) for key, item in value.items()}
    return value


def _assert_is_line(event, line, events):
    assert (event["kind"], event["time"], event["node"]) == (line["kind"], line["time"], line["dst"])
    assert event.get("sender") == line["src"]
    if line["src"] is None:
        return
    message = event["message"]
    assert (message["type"], event["sent"]) == (line["type"], line["sent"])
    for name, value in message.get("fields", {}).items():
        assert isinstance(value, list | dict) or value == line["fields"][name]
    if sending := events.get(event.get("cause")):
        sends = [send for send in sending["sends"] if event["id"] in send.get("receipts", ())]
        assert (sending["node"], sends[0]["to"], sends[0]["message"]) == (line["src"], line["dst"], message)
        assert sending["time"] <= line["sent"]


def _apply(state, change):
    *parents, last = change["path"]
    for segment in parents:
        state = state[segment]
    if change["action"] == "append":
        (state[last] if isinstance(state[last], list) else state[last]["$set"]).extend(change["after"])
        return
    assert unordered(state.pop(last, ...)) == unordered(change.get("before", ...)), change
    if change["action"] == "set":
        state[last] = change["after"]
