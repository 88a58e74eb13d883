"""Finds the branches of a system's code that no run has reached, from the arcs that the runs took.

An *arc* is a jump between two lines, as recorded by coverage.py. A negative target means leaving the function.
"""

import ast
import json
import tokenize
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from coverage import Coverage, CoverageException

from splitbrain.reports.metrics.branches import NEVER_CALLED, Branches, Unreached

EXCLUDED: Final = (r"\bBroken\(", r"raise NotImplementedError", r"\bassert_never\(")
"""Lines that no correct system reaches, besides those that are marked with `# pragma: no cover`."""


def branches(arcs: Mapping[str, Collection[tuple[int, int]]]) -> Branches:
    """Summarize branch coverage within functions. Module-level code runs before any test, and is excluded."""
    reports = _reports(arcs)
    total = missing = 0
    unreached: list[Unreached] = []
    for file, report in reports.items():
        source = _Source(file)
        for name, function in report["functions"].items():
            if name:  # coverage.py lists module-level code under "".
                total += function["summary"]["num_branches"]
                missing += function["summary"]["missing_branches"]
                unreached += source.unreached(name, function)
    in_order = sorted(unreached, key=lambda each: (each.file, each.line))
    return Branches(total=total, reached=total - missing, files=len(reports), unreached=tuple(in_order))


def _reports(arcs: Mapping[str, Collection[tuple[int, int]]]) -> dict[str, Any]:
    """The JSON report of coverage.py for each file that can still be read."""
    coverage = Coverage(data_file=None, config_file=False, branch=True)
    for pattern in EXCLUDED:
        coverage.exclude(pattern)
    coverage.set_option("run:disable_warnings", ["couldnt-parse"])
    coverage.get_data().add_arcs(arcs)
    with TemporaryDirectory() as folder:
        path = Path(folder, "coverage.json")
        try:
            coverage.json_report(outfile=str(path), ignore_errors=True)
        except CoverageException:
            return {}
        files: dict[str, Any] = json.loads(path.read_bytes())["files"]
    return files


class _Source:
    """A parsed source file, used to describe missed branches."""

    def __init__(self, file: str) -> None:
        with tokenize.open(file) as opened:
            text = opened.read()
        self._file = file
        self._lines = text.split("\n")
        self._nodes = list(ast.walk(ast.parse(text)))
        forks = (node for node in self._nodes if isinstance(node, ast.If | ast.While | ast.For | ast.AsyncFor))
        self._branch_statements: dict[int, ast.If | ast.While | ast.For | ast.AsyncFor | ast.match_case]
        self._branch_statements = {node.lineno: node for node in forks}
        self._branch_statements |= {
            node.pattern.lineno: node for node in self._nodes if isinstance(node, ast.match_case)
        }

    def unreached(self, name: str, function: Mapping[str, Any]) -> Iterator[Unreached]:
        """Yield the start of each unreached region of a function. Branches inside such a region are omitted."""
        executed = set(function["executed_lines"])
        missing = set(function["missing_lines"])
        if missing and not executed:
            functions = (node for node in self._nodes if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
            around = (node.lineno for node in functions if node.lineno <= min(missing) <= (node.end_lineno or 0))
            yield self._at(max(around, default=min(missing)), name, NEVER_CALLED)  # the innermost `def`
        for line, target in function["missing_branches"]:
            if line in executed:
                yield self._at(line, name, self._describe_missed_branch(line, target))
        for node in self._nodes:
            if isinstance(node, ast.Try | ast.TryStar) and node.lineno in executed:
                unused = (handler for handler in node.handlers if handler.body[0].lineno in missing)
                yield from (self._at(handler.lineno, name, "never caught") for handler in unused)

    def _describe_missed_branch(self, line: int, target: int) -> str:
        fork = self._branch_statements.get(line)
        if fork is None:
            return f"never jumped to line {target}" if target > 0 else "never returned"
        inside = fork.body[0].lineno <= target <= (fork.body[-1].end_lineno or 0)
        if isinstance(fork, ast.For | ast.AsyncFor):
            return "never entered" if inside else "never finished"
        if isinstance(fork, ast.match_case):
            return "never matched" if inside else "always matched"
        return "never true" if inside else "never false"

    def _at(self, line: int, function: str, what: str) -> Unreached:
        return Unreached(file=self._file, line=line, function=function, what=what, code=self._lines[line - 1].strip())
