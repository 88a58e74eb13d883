"""Infers which fields hold the conditions of writes, and the tags that these compare."""

from typing import Any

from ..application.conditions import PUTS, is_set, tag_of
from ..field_names import TAGS
from ..vocabulary import CONDITIONAL, READING, stems
from .sample import Field, Sample


class Conditions(Sample):
    """A field is a condition only if its name says so, as `if_match` and `nx` do."""

    def conditions(self) -> None:
        """Give the meanings `ifabsent`, `ifmatch` and `tag`."""
        draft = self.draft
        if draft.having("versionfound") or self.present.isdisjoint(PUTS | CONDITIONAL | {"delete"}):
            return
        self.give("ifabsent", filter(self._marks_creates, self.free()))
        matching = [each for each in self.free("ifmatch") if each.inputs(PUTS | {"delete"})]
        for field in [each for each in matching if not each.inputs(READING)][:1]:
            may_be_values = field.inputs(PUTS) & self.written() and not self._named_tags() and not draft.having("tag")
            meanings = ["expected", "ifmatch"] if may_be_values and "cas" not in self.present else ["ifmatch"]
            draft.choose(f"what `{field.name}` is", [{meaning: field.name} for meaning in meanings])
        if draft.having("ifmatch"):
            self._tags(self.having("ifmatch"))
            self._zero(self.having("ifmatch"))
        if draft.having("ifabsent", "ifmatch") or not self.present.isdisjoint(CONDITIONAL):
            self.give("swapped", [each for each in self.free("swapped") if {*each.answers()} <= {False, True}][:1])
        for f in [f for f in draft.names if draft.having("tag") and "head" in stems(f)]:
            draft.names[f] = draft.options.get(("f", f), "get")

    def _marks_creates(self, field: Field) -> bool:
        said = {str(tag_of(each)).lower() for each in field.inputs(PUTS) if is_set(each)}
        is_flag = field.suggests("ifabsent") and len(said) == 1 and said <= {"*", "true", "1", "yes", "nx"}
        return is_flag and not any(map(is_set, field.inputs({"delete"})))

    def _named_tags(self) -> list[Field]:
        """The fields named like tags, also those in a map that has no meaning, such as `headers`."""
        inner = [
            name for name in self.draft.free(self.table.raw) if name.rpartition(".")[0] in self.draft.free(self.leaves)
        ]
        fields = [*self.free(), *map(self.field, inner)]
        return [each for each in fields if each.stem in TAGS and each.answers()]

    def _tags(self, conditions: Field) -> None:
        """The field whose values the conditions name. Under an unknown name it is a question."""
        named, wanted = self._named_tags(), _tags_in(conditions.inputs())
        sharing = [each for each in named or self.free() if wanted & _tags_in(each.answers())]
        sure = named and (sharing or named)
        are_apart = all(
            sum(tag is not None for tag in row) <= 1 for row in zip(*(f.answered for f in sure), strict=True)
        )
        choices = ["+".join(each.name for each in sure)] if are_apart else [each.name for each in sure]
        choices += [] if sure else [each.name for each in sharing]
        self.draft.choose("which field holds the tags", [{"tag": each} for each in choices])

    def _zero(self, conditions: Field) -> None:
        """Many stores take the version 0 for a missing object. Others give it to a new one."""
        if 0 not in _tags_in(conditions.inputs(PUTS)) or self.draft.having("ifabsent"):
            return
        rows = zip(self.kinds, self.having("tag").answered, self.proofs(), strict=True)
        found = {proof is not None for kind, tag, proof in rows if kind in READING and tag_of(tag) == 0}
        is_sure = found == {False} or "generation" in conditions.stem
        choices = [""] if True in found else [conditions.name] if is_sure else [conditions.name, ""]
        self.draft.choose(f"whether 0 in `{conditions.name}` is a missing key", [{"ifabsent": f} for f in choices])


def _tags_in(cells: set[Any]) -> set[Any]:
    return {*map(tag_of, cells)} - {None}
