"""Finds the methods in Go source, to tell a handout's skeleton from a solution."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

_COMMENT_OR_LITERAL: Final = re.compile(r"""//.*|/\*[\s\S]*?\*/|`[^`]*`|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""")
_METHOD_HEADER: Final = re.compile(r"(?m)^\s*func\s*\([^()]*?(\w+)\s*\)\s*(\w+)\s*\(([^()]*)\)([^{\n]*)\{")


@dataclass(frozen=True)
class Method:
    """`receiver` is a type's name, and a parameter is a text such as `args *GetArgs`."""

    receiver: str
    name: str
    parameters: Sequence[str]
    results: str
    body: str

    @property
    def is_handler(self) -> bool:
        """Whether it has the signature of an RPC handler, in labrpc or net/rpc."""
        has_reply = len(self.parameters) == 2 and "*" in self.parameters[1]
        return self.name[0].isupper() and has_reply and self.results in ("", "error")

    @property
    def is_stub(self) -> bool:
        """Whether it ignores all its parameters or, if it has none, is empty. A handout's stub may return constants."""
        words = set(re.findall(r"\w+", self.body))
        names = [re.split(r"\W", parameter)[0] for parameter in self.parameters]
        return words.isdisjoint(names) if names else not words


def methods_in(source: str) -> list[Method]:
    """Return the methods without their comments and literals. Methods with a function parameter are left out."""
    code = _COMMENT_OR_LITERAL.sub(" ", source)
    code = re.sub(r"\b(interface|struct)\s*\{\s*\}", r"\1", code)  # The first brace after a header now opens its body.
    methods = []
    for header in _METHOD_HEADER.finditer(code):
        receiver, name, parameter_list, results = header.groups()
        parameters = [each.strip() for each in parameter_list.split(",") if each.strip()]
        methods.append(Method(receiver, name, parameters, results.strip(), _until_closing_brace(code[header.end() :])))
    return methods


def _until_closing_brace(code: str) -> str:
    depth = 1
    for brace in re.finditer(r"[{}]", code):
        depth += 1 if brace[0] == "{" else -1
        if depth == 0:
            return code[: brace.start()]
    return code
