"""Runs pytest on a Splitbrain whose messages are all reworded: `python reworded.py ARGUMENTS`.

Each string literal with three words in a row changes in its own way, so no code can recognize another's sentence.
"""

import ast
import re
import sys
from importlib.machinery import SourceFileLoader

import pytest

PHRASE = re.compile(r"(?<![\w{\\-])[a-z]+ [a-z]+ [a-z]+\b(?![-=])|^excused")
IDENTIFIERS = {"stale read or lost write", "value nobody wrote", "out of memory"}
"""Released names of anomalies and grades."""


class Reword(ast.NodeTransformer):
    def visit_Constant(self, node: ast.Constant) -> ast.Constant:
        if isinstance(node.value, str) and node.value not in IDENTIFIERS:
            marker = str(node.lineno).translate(str.maketrans("0123456789", "abcdefghij"))
            node.value = PHRASE.sub(lambda phrase: f"{marker} {phrase[0].upper()}", node.value)
        return node


def get_code(loader: SourceFileLoader, name: str, unchanged=SourceFileLoader.get_code):
    if not name.startswith("splitbrain.") or name.endswith((".model.causes", ".model.migration")):
        return unchanged(loader, name)
    return compile(Reword().visit(ast.parse(loader.get_data(loader.path))), loader.path, "exec")


if __name__ == "__main__":
    SourceFileLoader.get_code = get_code
    code = pytest.main(["--assert=plain", *sys.argv[1:]])  # Otherwise pytest's own loader would import Splitbrain.
    assert "KEEPS THE FAILURE" in sys.modules["splitbrain.bench.pipeline.run"].KEEPS_FAILURE
    sys.exit(code)
