"""Compares the sampled reader with the general reader."""

from splitbrain import History, HistoryError
from splitbrain.histories.field_mapping import NO_OPTIONS, Options
from splitbrain.histories.formats.detect import detect, records_in
from splitbrain.histories.formats.inference.infer import infer
from splitbrain.histories.formats.mapping.apply import apply
from splitbrain.histories.formats.sampled import reader


def facts(history: History) -> list[object]:
    """`repr` tells 1 from true."""
    about = history.reading, history.warnings, history.labels, history.coarse, history.nemesis, history.initial
    return [*about, history.columns.lines, *map(repr, history)]


def is_read_alike(data: bytes, options: Options = NO_OPTIONS) -> bool:
    """Whether the sampled reader takes the file. If it does, the general reader must agree."""
    try:
        format = detect("file", data)
    except HistoryError:
        return False
    sampled = reader.try_read("file", data, format, options)
    if sampled is not None:
        table = records_in("file", data, format, options, native=False)
        if isinstance(table, History):  # The fixed mapping applies.
            sampled = apply(infer(sampled, options), sampled)
        assert facts(sampled) == facts(apply(infer(table, options), table))
    return sampled is not None
