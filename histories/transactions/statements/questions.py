"""The ambiguities specific to statement logs. The user resolves one with `--answers NAME=true` or `NAME=false`."""

from typing import Final

from msgspec import Struct

from ...field_mapping import Ambiguity
from ...formats.inference.draft import MappingBuilder


class YesOrNo(Struct, frozen=True):
    """A yes-or-no ambiguity, with a label for each choice."""

    name: str
    subject: str
    yes: str
    no: str
    usual: bool
    only_excuses: bool = False
    """Whether the non-default choice can only remove violations."""

    def given(self, builder: MappingBuilder) -> bool | None:
        """Record and return the user's choice, or return None if there is none."""
        option = builder.options.get(("answers", self.name))
        if option not in ("true", "false"):
            return None
        builder.used.add(self.name)
        return self.settle(builder, answer=option == "true")

    def settle(self, builder: MappingBuilder, *, answer: bool) -> bool:
        """Record a definite choice in the field mapping, and return it."""
        builder.outcomes.setdefault("", {})[self.name] = str(answer).lower()
        return answer

    def ask(self, builder: MappingBuilder) -> bool:
        """Return the user's choice. Without one, record the ambiguity and return the default."""
        if (user_choice := self.given(builder)) is not None:
            return user_choice
        choices = [(self.yes, "true"), (self.no, "false")]
        ordered = choices if self.usual else choices[::-1]
        options = {label: {("answers", self.name): value} for label, value in ordered}
        builder.questions.setdefault(self.subject, Ambiguity(self.subject, options, only_excuses=self.only_excuses))
        return self.usual


UNCOMMITTED_READS: Final = YesOrNo(
    "uncommitted-reads",
    "whether the reads of statements that did not commit count",
    yes="they count",
    no="only committed reads count",
    usual=False,
)
ERRORS_ABORT: Final = YesOrNo(
    "errors-abort",
    "whether a failed statement ends its transaction",
    yes="it does, as in PostgreSQL",
    no="only the statement fails, as in MariaDB",
    usual=False,
)
AUTOCOMMIT: Final = YesOrNo(
    "autocommit",
    "whether statements without a `begin` are autocommitted",
    yes="each is autocommitted",
    no="they wait for the next commit",
    usual=True,
)
AUTOCOMMIT_SESSIONS: Final = YesOrNo(
    "autocommit-sessions",
    "whether the statements of a session that never issues `commit` are autocommitted",
    yes="each is autocommitted",
    no="their transaction is still open",
    usual=False,
)
SELECT_BEGINS: Final = YesOrNo(
    "select-begins",
    "whether a select begins a transaction",
    yes="it does, as in most drivers",
    no="only a change does, as in Python's sqlite3",
    usual=True,
)
BEGIN_ENDS: Final = YesOrNo(
    "begin-ends",
    "whether a second `begin` ends the open transaction",
    yes="it does",
    no="it is ignored, as in PostgreSQL",
    usual=True,
)
BEGIN_COMMITS: Final = YesOrNo(
    "begin-commits",
    "whether a transaction that a second `begin` ends has committed",
    yes="it has, as in MariaDB",
    no="the log lacks its rollback",
    usual=True,
)
COUNTS_UNCHANGED: Final = YesOrNo(
    "counts-unchanged",
    "whether an update counts a row that had the new value already",
    yes="it does, as in PostgreSQL",
    no="it does not, as in MariaDB",
    usual=True,
)
ROWS_FOUND: Final = YesOrNo(
    "rows-found",
    "whether each change without a count found its row",
    yes="each one did",
    no="that is not known",
    usual=False,
)
ROWS_REORDERED: Final = YesOrNo(
    "rows-reordered",
    "why the rows of a select are not in the order of its `order by`",
    yes="the recorder has reordered them",
    no="the order that the database returned",
    usual=True,
)
COMPUTED_IN_ORDER: Final = YesOrNo(
    "computed-in-order",
    "which old value an update such as `v = v + 1` read",
    yes="the last written value, as under row locks",
    no="that is not known",
    usual=True,
    only_excuses=True,
)
BACKSLASH_ESCAPES: Final = YesOrNo(
    "backslash-escapes",
    "whether a backslash in a string escapes the next character",
    yes="it does, as in MariaDB",
    no="it is a literal character, as in PostgreSQL",
    usual=False,
)

ALL: Final = (
    *(UNCOMMITTED_READS, ERRORS_ABORT, AUTOCOMMIT, AUTOCOMMIT_SESSIONS, SELECT_BEGINS, BEGIN_ENDS, BEGIN_COMMITS),
    *(COUNTS_UNCHANGED, ROWS_FOUND, ROWS_REORDERED, COMPUTED_IN_ORDER, BACKSLASH_ESCAPES),
)
