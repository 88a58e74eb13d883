"""The ambiguities specific to statement logs. The user resolves one with `--answers NAME=true` or `NAME=false`.

Asking is not interactive: the reader continues with the default, and the checker later tries the other choice too.
"""

from typing import Final

from msgspec import Struct

from ...field_mapping import Ambiguity
from ...formats.inference.builder import MappingBuilder


class YesOrNo(Struct, frozen=True):
    """A yes-or-no ambiguity, with a label for each choice."""

    name: str
    subject: str
    yes: str
    no: str
    default: bool
    only_relaxes: bool = False
    """Whether the non-default choice can only remove violations."""

    def user_choice(self, builder: MappingBuilder) -> bool | None:
        """Record and return the user's choice, or return None if there is none."""
        option = builder.options.get(("answers", self.name))
        if option not in ("true", "false"):
            return None
        builder.used_tokens.add(self.name)
        return self.record(builder, choice=option == "true")

    def record(self, builder: MappingBuilder, *, choice: bool) -> bool:
        """Record a definite choice in the field mapping, and return it."""
        builder.outcomes.setdefault("", {})[self.name] = str(choice).lower()  # "" means any operation.
        return choice

    def ask(self, builder: MappingBuilder) -> bool:
        """Return the user's choice. Without one, record the ambiguity and return the default."""
        if (user_choice := self.user_choice(builder)) is not None:
            return user_choice
        choices = [(self.yes, "true"), (self.no, "false")]
        ordered = choices if self.default else choices[::-1]
        options = {label: {("answers", self.name): value} for label, value in ordered}
        builder.ambiguities.setdefault(self.subject, Ambiguity(self.subject, options, only_excuses=self.only_relaxes))
        return self.default


UNCOMMITTED_READS: Final = YesOrNo(
    "uncommitted-reads",
    "whether the reads of statements that did not commit count",
    yes="they count",
    no="only committed reads count",
    default=False,
)
ERRORS_ABORT: Final = YesOrNo(
    "errors-abort",
    "whether a failed statement ends its transaction",
    yes="it does, as in PostgreSQL",
    no="only the statement fails, as in MariaDB",
    default=False,
)
AUTOCOMMIT: Final = YesOrNo(
    "autocommit",
    "whether statements without a `begin` are autocommitted",
    yes="each is autocommitted",
    no="they wait for the next commit",
    default=True,
)
AUTOCOMMIT_SESSIONS: Final = YesOrNo(
    "autocommit-sessions",
    "whether the statements of a session that never issues `commit` are autocommitted",
    yes="each is autocommitted",
    no="their transaction is still open",
    default=False,
)
SELECT_BEGINS: Final = YesOrNo(
    "select-begins",
    "whether a select begins a transaction",
    yes="it does, as in most drivers",
    no="only a change does, as in Python's sqlite3",
    default=True,
)
BEGIN_ENDS: Final = YesOrNo(
    "begin-ends",
    "whether a second `begin` ends the open transaction",
    yes="it does",
    no="it is ignored, as in PostgreSQL",
    default=True,
)
BEGIN_COMMITS: Final = YesOrNo(
    "begin-commits",
    "whether a transaction that a second `begin` ends has committed",
    yes="it has, as in MariaDB",
    no="the log lacks its rollback",
    default=True,
)
COUNTS_UNCHANGED: Final = YesOrNo(
    "counts-unchanged",
    "whether an update counts a row that had the new value already",
    yes="it does, as in PostgreSQL",
    no="it does not, as in MariaDB",
    default=True,
)
ROWS_FOUND: Final = YesOrNo(
    "rows-found",
    "whether each change without a count found its row",
    yes="each one did",
    no="that is not known",
    default=False,
)
ROWS_REORDERED: Final = YesOrNo(
    "rows-reordered",
    "why the rows of a select are not in the order of its `order by`",
    yes="the recorder has reordered them",
    no="the order that the database returned",
    default=True,
)
COMPUTED_IN_ORDER: Final = YesOrNo(
    "computed-in-order",
    "which old value an update such as `v = v + 1` read",
    yes="the last written value, as under row locks",
    no="that is not known",
    default=True,
    only_relaxes=True,
)
BACKSLASH_ESCAPES: Final = YesOrNo(
    "backslash-escapes",
    "whether a backslash in a string escapes the next character",
    yes="it does, as in MariaDB",
    no="it is a literal character, as in PostgreSQL",
    default=False,
)
CLEANUP_LAST: Final = YesOrNo(
    "cleanup-last",
    "whether the final removal of all rows came after the other sessions had finished",
    yes="it did",
    no="they may have seen its effect",
    default=True,
    only_relaxes=True,
)

ALL: Final = (
    *(UNCOMMITTED_READS, ERRORS_ABORT, AUTOCOMMIT, AUTOCOMMIT_SESSIONS, SELECT_BEGINS, BEGIN_ENDS, BEGIN_COMMITS),
    *(COUNTS_UNCHANGED, ROWS_FOUND, ROWS_REORDERED, COMPUTED_IN_ORDER, BACKSLASH_ESCAPES, CLEANUP_LAST),
)
