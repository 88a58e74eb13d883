"""Finds the modules, files and programs that Python source refers to, without running it.

user_files.py uses this to find the files that a test depends on. For example:

    from kv import client                   modules: kv, kv.client
    store(command="./kvd --conf=kv.toml")   paths: ./kvd, kv.toml; programs: ./kvd

The result includes false candidates, such as any short string. They are harmless unless such a file exists.
"""

import ast
import posixpath
import re
import warnings
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from typing import Final

from msgspec import Struct

MAX_PATH_LENGTH: Final = 200
_THIS_FILE: Final = "__file__"


class Mentions(Struct, frozen=True):
    """Candidate references in a source file. The caller checks which of them exist."""

    modules: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()
    programs: frozenset[str] = frozenset()
    """The first words of start commands."""


@lru_cache(maxsize=1024)
def mentions_in(source: bytes, package: tuple[str, ...]) -> Mentions:
    """Return the references in `source`. `package` is its package name in parts, for resolving relative imports."""
    try:
        with warnings.catch_warnings(action="ignore"):  # The user sees these when the file is imported.
            nodes = [*ast.walk(ast.parse(source))]
    except SyntaxError, ValueError:
        return Mentions()

    # Module names in parts, such as ("kv", "client").
    imported = [package]
    paths = set[str]()
    # The path that each variable holds. `__file__` stands for itself, so `__file__/..` is the file's folder.
    variables = {_THIS_FILE: _THIS_FILE}
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)}
    for node in nodes:
        if node in docstrings:
            continue
        match node:
            case ast.Import(names):
                imported += [tuple(each.name.split(".")) for each in names]
            case ast.ImportFrom(module, names, level):
                # `level` counts the leading dots: one is this package, and two is its parent.
                base = package[: len(package) - level + 1] if level else ()
                imported += [(*base, *(module.split(".") if module else ()), each.name) for each in names]
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, ast.expr() as value):
                variables[name] = _path(value, variables)
            case ast.Constant(str(text)) if re.fullmatch(r"\w+(\.\w+)*:\w+", text):  # "server:main"
                imported.append(tuple(text.partition(":")[0].split(".")))

        # Any string or list may also be a command line or a path.
        words = _words(node)
        # `python -m server` runs `server` or `server.__main__`.
        imported += [(*name.split("."), "__main__") for flag, name in pairwise(words) if flag == "-m"]
        paths |= {_path(node, variables), *(word for word in words if "/" in word or "." in word)}

    programs = frozenset(word for node in nodes for command in _commands(node) for word in _words(command)[:1])
    # Importing `a.b` also imports `a`.
    modules = frozenset(".".join(parts[:length]) for parts in imported for length in range(1, len(parts) + 1))
    plausible = frozenset(path for path in paths | programs if 0 < len(path) < MAX_PATH_LENGTH and path.isprintable())
    return Mentions(modules, plausible, programs)


def _words(node: ast.AST) -> list[str]:
    """The words of a possible command line: `"{here}/kvd --config=kv.toml"` has `./kvd`, `--config` and `kv.toml`."""
    match node:
        case ast.Constant(str(text)):
            return re.findall(r"""[^\s='"]+""", re.sub(r"\{\w+\}/", "./", text))
        case ast.JoinedStr(parts):
            return _words(ast.Constant("".join(map(_text, parts))))
        case ast.List(items) | ast.Tuple(items):
            return [*map(_text, items)]
    return []


def _text(node: ast.AST) -> str:
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else "{unknown}"


def _commands(node: ast.AST) -> Iterator[ast.AST]:
    """The command lines in an adapter's method `commands`, or in an argument `command=`."""
    match node:
        case ast.FunctionDef("commands"):
            # The method returns a list of commands, each a list of words.
            for outer in ast.walk(node):
                if isinstance(outer, ast.List):
                    yield from (each for each in outer.elts if isinstance(each, ast.List))
        case ast.keyword("command", value):
            yield from value.values if isinstance(value, ast.Dict) else [value]


def _path(node: ast.AST, variables: dict[str, str]) -> str:
    """The path that an expression computes, relative to its file's folder. Unknown parts are left out.

    For example, `Path(__file__).parent.parent / "target" / "kvd"` leads to `../target/kvd`.
    """

    def joined(*parts: ast.AST | str) -> str:
        return posixpath.join(*(part if isinstance(part, str) else _path(part, variables) for part in parts))

    match node:
        case ast.Constant(str(text)):
            return text
        case ast.Name(name):
            return variables.get(name, "")
        case ast.BinOp(left, ast.Div(), right):
            return joined(left, right)
        case ast.Attribute(child, "parent") | ast.Call(ast.Attribute(_, "dirname") | ast.Name("dirname"), [child]):
            return joined(child, "..")
        case ast.Subscript(ast.Attribute(child, "parents"), ast.Constant(int(level))):
            return joined(child, "../" * (level + 1))
        case ast.Call(ast.Attribute(sibling, "with_name"), [other]):
            return joined(sibling, "..", other)
        case ast.Call(ast.Attribute(base, "resolve" | "absolute" | "joinpath"), arguments):
            return joined(base, *arguments)
        case ast.Call(ast.Name("Path" | "str") | ast.Attribute(_, "Path" | "join" | "abspath" | "realpath"), arguments):
            return joined("", *arguments)
    return ""
