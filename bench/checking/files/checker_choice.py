"""Chooses the checkers for a recorded history: from the user's options, from its workload, or by inferring a model.

check_history.py gets a `CheckerChoice` from a `checkers_*` function, and refines it with `with_initial_values`,
`with_counts` and `at_level`. If a choice has a `model`, its first checker is the one for that model. `engine` names a
linearizability algorithm, and `functions(history)` is the set of operation names.
"""

import os
from collections.abc import Sequence, Set
from typing import Final
lazy from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers import transactions
from splitbrain.checkers.checker import Checker, model_in
from splitbrain.checkers.consistency import levels as consistency_levels
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import Model, NoModelError
from splitbrain.checkers.models.catalogue import ALIASES, NAMES, by_name, named
from splitbrain.checkers.models.operation_names import functions, listed_outputs, renamed
from splitbrain.checkers.responses import normalize_responses
from splitbrain.checkers.signatures import signatures_of
from splitbrain.checkers.transactions.levels import UnknownLevelError
from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.histories.field_mapping import FieldMapping
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import WORKLOADS as MAELSTROM
from splitbrain.histories.jepsen_store import Store
from splitbrain.support.advice import spelled
lazy from splitbrain.checkers.consistency.checker import consistency
lazy from splitbrain.checkers.initial_values import checker_with_initial_values
lazy from splitbrain.checkers.models.counts import adapted_to_counts
lazy from splitbrain.checkers.models.initial_values import model_with_initial_values
lazy from splitbrain.checkers.models.lock_names import HOLDER_RELEASES, unknown_holders_reason
lazy from splitbrain.checkers.models.lock_rejections import adapted_to_rejections
lazy from splitbrain.checkers.models.model_inference import recorded, starts_empty
lazy from splitbrain.histories.formats.jepsen.kafka_steps import are_kafka_steps

from ...storage.file_names import HISTORY, TEST
lazy from ...definition.catalogue import WORKLOADS, bundled, load, system, workload
lazy from ...definition.workload import Workload
lazy from ...storage.run_directory import read_checkers, read_recorded

_MAELSTROM_NAMES: Final = {name.replace("-", "_"): name for name in MAELSTROM} | {
    "counter": "pn-counter",
    "maelstrom_kafka": "kafka",
}
"""For each of our workloads that Maelstrom has too, its name there."""


class CheckerChoice(Struct, frozen=True):
    """A history and the checkers to run on it.

    Attributes:
        history: The history, adapted to `model` if there is one.
        notes: The assumptions that were made.
        is_inferred: Whether the checkers were inferred from the operations.
        is_from_workload: Whether the checkers come from a workload.
        requested: Whether that workload generated the operations, so that a malformed response is the system's fault.
        ignores_initial_values: Whether the file has initial values that these checkers do not support.
    """

    history: History
    checkers: tuple[Checker, ...]
    model: Model | None = None
    notes: tuple[str, ...] = ()
    is_inferred: bool = False
    is_from_workload: bool = False
    requested: bool = False
    ignores_initial_values: bool = False


def checkers_for(
    history: History, chosen: Model | Checker | None, engine: str | None = None, mapping: FieldMapping | None = None
) -> CheckerChoice:
    """Use the chosen model or checker, or infer one from the operations. Raises NoModelError if none fits."""
    is_inferred = chosen is None
    if chosen is None and engine is None and transactions.are_transactions(history):
        chosen = transactions.isolation()
    if chosen is None and "watch" in functions(history) and functions(history) & {"follow", "final-watch"}:
        chosen = named("watch")
    if chosen is None:
        chosen = named("unique-ids") if functions(history) == {"generate"} else recorded(history, mapping)
    if not isinstance(chosen, Model):
        if "get" in functions(history) and {"get", "read"} & set(signatures_of(chosen, history) or ()) == {"read"}:
            history = renamed(history, {"get": "read"})
        return CheckerChoice(history, (chosen,), is_inferred=is_inferred)
    adapt = chosen.adapt
    if "release" in chosen.functions and not chosen.is_own:
        _require_holders(chosen, history)
        if any(output is False for f in ("acquire", "release") for output in listed_outputs(history, f)):
            adapt = adapted_to_rejections
    adapted = adapt(chosen, _with_normal_responses(history, chosen))
    return CheckerChoice(adapted.history, (linearizable(adapted.model, engine),), chosen, adapted.notes, is_inferred)


def _require_holders(model: Model, history: History) -> None:
    reason = unknown_holders_reason(history, is_reentrant=model.name.startswith("reentrant-mutex"))
    if reason and model.assumes == HOLDER_RELEASES:
        raise NoModelError(reason)


def _with_normal_responses(history: History, model: Model | None) -> History:
    return history if model is None or model.is_own else normalize_responses(history, model.functions)


def model_named(name: str) -> Model | Checker:
    """A bundled model or checker, or the user's model at `module:NAME` or `file.py:NAME`. Raises UsageError."""
    kind, _, attribute = name.partition(":")
    # In "register:0" or "register:null", the colon introduces an initial value.
    if not attribute.isidentifier() or attribute in ("null", "true", "false"):
        return named(name)
    if kind in (*NAMES, *ALIASES):
        try:
            return named(name)
        except UsageError:
            if not os.path.isfile(f"{kind}.py"):  # the user's module may be called `bank` too
                raise
    return load(name, {}, "model", Model)


def level_named(name: str) -> str:
    """Return the canonical name of an isolation or consistency level. Raises UsageError if it is unknown."""
    normalized = "-".join(name.lower().replace("_", " ").replace("-", " ").split())
    normalized = consistency_levels.ALIASES.get(normalized, normalized)
    if normalized in consistency_levels.MEANINGS:
        return normalized
    try:
        return transactions.level_named(name)
    except UnknownLevelError as error:
        others = ", ".join(consistency_levels.MEANINGS)
        raise UsageError(f"{error}; the levels for single reads and writes are {others}") from None


def checkers_at_level(
    history: History, level: str, chosen: Model | Checker | None, engine: str | None, mapping: FieldMapping | None
) -> CheckerChoice:
    """Choose the checker for an isolation level. For single operations, choose only the model: `at_level` follows.

    Raises UsageError if the level does not apply to this type of operation, and NoModelError if no model fits.
    """
    # Some names, such as "causal", are both an isolation level and a consistency level. The operations then decide.
    is_isolation_level = level in transactions.EVERY
    if chosen is None and is_isolation_level:
        if (
            level not in consistency_levels.MEANINGS
            or "txn" in functions(history)
            or transactions.are_transactions(history)
        ):
            return checkers_for(history, transactions.isolation(level))
    elif level not in consistency_levels.MEANINGS:
        raise UsageError(f"the level {level} is for transactions, which need no model: pass a level or a model")
    choice = checkers_for(history, chosen, engine, mapping)
    if choice.model is None:
        advice = (
            "transactions have their own levels (`splitbrain list levels`)"
            if chosen is None
            else "name a model, not a checker"
        )
        raise UsageError(f"the level {level} is for single reads and writes: {advice}")
    return choice


def at_level(choice: CheckerChoice, level: str | None) -> CheckerChoice:
    """Replace each linearizability checker with the checker for a consistency level.

    Without times, the strongest level is sequential consistency, which must be checked for all keys together. It is
    then the default, and can still refute linearizability.
    """
    history = choice.history
    if level is None or level == consistency_levels.LINEARIZABLE:
        if history.labels.times != "none":
            return choice
        if level is not None:
            advice = f"record them, or pass {spelled('level', 'sequential')}"
            history = history.with_source(unjudged=f"linearizability cannot be checked without times: {advice}")
        level = "sequential"
    checkers = (consistency(model, level) if (model := model_in(each)) else each for each in choice.checkers)
    return replace(choice, history=history, checkers=tuple(checkers))


def maelstrom_workload(history: History, store: Store, chosen: Workload | None) -> str | None:
    """Return the name of the Maelstrom workload whose checkers fit a file, or None to choose checkers as usual.

    Maelstrom is Jepsen's test bench. The user's `chosen` workload takes precedence over `store`, the metadata that
    Maelstrom saved beside the history. Without either, a few workloads are recognized by their operations.
    """
    name = store.workload
    if chosen is not None:
        name = _MAELSTROM_NAMES.get(chosen.name)
        if name is None or chosen is not workload(chosen.name):  # A user's workload may reuse a bundled name.
            return None
    if name in (None, "kafka") and _is_kafka(history):
        return "kafka"
    # No conversion is needed for Kafka operations that failed the test above, or for a file without a field mapping
    # (`reading`) or metadata. Both already have Splitbrain's format.
    if name == "kafka" or (history.reading is None and not store.consistency_models and not store.workload):
        return None
    if name is None and store.consistency_models and transactions.are_transactions(history):
        return "txn-list-append"  # This selects the isolation checkers, for any type of transaction.
    return name or next((f for f in ("echo", "broadcast") if functions(history) - {"read"} == {f}), None)


def _is_kafka(history: History) -> bool:
    if functions(history).isdisjoint(("send", "poll", "txn")) or transactions.are_transactions(history):
        return False
    return are_kafka_steps(history.columns)


def with_initial_values(choice: CheckerChoice, history: History, engine: str | None) -> CheckerChoice:
    """Apply the initial values in `history.initial` to the checkers. Raises UsageError if they do not support that."""
    if choice.model is not None:
        # Drop what was inferred beyond the type of model: "register:0" becomes "register".
        model = by_name(choice.model.name.partition(" ")[0].partition(":")[0]) if choice.is_inferred else choice.model
        updated = checkers_for(history, model_with_initial_values(model, history), engine)
        return replace(
            choice, history=updated.history, model=updated.model, checkers=(*updated.checkers, *choice.checkers[1:])
        )

    # Without a main model, as for a workload, adapt each checker separately.
    checkers: list[Checker] = []
    for checker in choice.checkers:
        if checker_model := model_in(checker):
            updated = checkers_for(choice.history, model_with_initial_values(checker_model, history), engine)
            choice = replace(choice, history=updated.history)
            checkers = [*checkers, *updated.checkers]
        else:
            checkers.append(checker_with_initial_values(checker, choice.history))
    return replace(choice, checkers=tuple(checkers))


def with_recorded_initial_values(choice: CheckerChoice, history: History, engine: str | None) -> CheckerChoice:
    """Apply a file's own initial values, unless the checkers have theirs, as an inferred model and `register:5` do."""
    if choice.is_inferred or starts_empty(history) or (choice.model is not None and choice.model.is_own):
        return choice
    try:
        return with_initial_values(choice, history, engine)
    except UsageError as error:
        is_overridden = choice.model is not None and ":" in choice.model.name
        note = f"the file's initial values were not used: {error}"
        return replace(choice, notes=(*choice.notes, note), ignores_initial_values=not is_overridden)


def with_counts(
    choice: CheckerChoice, history: History, counting: Set[str], level: str | None, engine: str | None
) -> CheckerChoice:
    """Adapt the model so that the `counting` operations return counts. Raises UsageError for a weaker level."""
    if not counting or choice.model is None:
        return choice
    if history.labels.times == "none":
        level = level or "sequential"
    if level not in (None, consistency_levels.LINEARIZABLE):
        raise UsageError(f"counts are not checked at the level {level}: use <all>=ok instead of <all>=count")
    adapted = adapted_to_counts(choice.model, history, counting)
    return replace(
        choice, history=adapted.history, checkers=(linearizable(adapted.model, engine), *choice.checkers[1:])
    )


def checkers_of_workload(history: History, workload: Workload, engine: str | None, run: Path | None) -> CheckerChoice:
    """The checkers of a workload, for the history of a file or of a `run`."""
    checkers = tuple(_with_engine(checker, engine) for checker in workload.checkers)
    requested = run is not None and _used_workload(run, workload)
    if not requested:
        for checker in checkers:
            history = _with_normal_responses(history, model_in(checker))
    return CheckerChoice(history, checkers, is_from_workload=True, requested=requested)


def _used_workload(run: Path, chosen: Workload) -> bool:
    """Return whether the run used this workload. User workloads are not imported, so they all count as equal."""
    try:
        name = read_recorded(run).test.workload
    except RunDirectoryError:
        return False
    return chosen.name == name or {chosen.name, name}.isdisjoint(WORKLOADS)


def _with_engine(checker: Checker, engine: str | None) -> Checker:
    model = model_in(checker)
    return linearizable(model, engine) if engine is not None and model is not None else checker


def run_of(file: str) -> Path | None:
    """Return the run directory whose history this file is, or None."""
    folder, name = os.path.split(file)
    if name != HISTORY or not os.path.isfile(os.path.join(folder, TEST)):
        return None
    return Path(folder)


def checkers_of_run(history: History, run: Path, engine: str | None = None) -> CheckerChoice:
    """Return the checkers of a run's workload. A user's workload is not imported, so a model is inferred instead."""
    try:
        test = read_recorded(run).test
    except RunDirectoryError as error:
        return _inferred_checkers(history, engine, str(error))
    name = test.workload
    if name in WORKLOADS:
        # Find the isolation level to check. `weaker` maps levels to the workload's checkers, which are named after
        # them. The run's checker names therefore give the level, without importing a user's system.
        levels = [level for level in read_checkers(run) if level in workload(name).weaker]
        # If the run stored none, use the level that the system promises.
        if not levels and workload(name).weaker and bundled(test.system):
            levels = [system(test.system).level(dict(test.options))]
        return checkers_of_workload(history, workload(name).of(test, *levels[:1]), engine, run)
    return _inferred_checkers(
        history, engine, f"this run's workload {name} is not loaded automatically; pass --workload {name} to use it"
    )


def _inferred_checkers(history: History, engine: str | None, note: str) -> CheckerChoice:
    choice = checkers_for(history, None, engine)
    return replace(choice, notes=(note, *choice.notes))


def assumptions_of(checkers: Sequence[Checker]) -> tuple[str, ...]:
    """Return the assumptions of the checkers' models."""
    return tuple(model.assumes for model in map(model_in, checkers) if model and model.assumes)
