"""Joins the viewer's JavaScript modules into one script, so that a report is one file and needs no build step.

The modules may use only `import { a, b } from "./name.js"`, and `export` before a function, a class or a constant.
Indentation and comments are removed to keep reports small, so a string must not span lines.
"""

import re
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Final

MODULES: Final = Path(__file__).parents[1] / "static" / "viewer"

_IMPORT: Final = re.compile(r'\nimport (\{[^}]*\}) from "\./([\w.-]+)";')
_EXPORT: Final = re.compile(r"\nexport (?:async function|function|class|const) (\w+)")
_JSDOC: Final = re.compile(r"/\*\*\s.*?\*/\s*", re.DOTALL)
_INDENT_AND_COMMENT: Final = re.compile(r"^ *(//.*\n)?", re.MULTILINE)


@cache
def viewer_script() -> str:
    """Return the joined script. Each module runs in a separate scope, after the modules that it imports."""
    sources = {path.name: path.read_text("utf-8") for path in sorted(MODULES.glob("*.js"))}
    imports = {name: [module for _, module in _IMPORT.findall(source)] for name, source in sources.items()}
    scopes = (_scope(name, sources[name]) for name in TopologicalSorter(imports).static_order())
    return '"use strict";\nconst modules = {};\n' + "".join(scopes)


def _scope(name: str, source: str) -> str:
    """Wrap a module in a function that returns its exports. Its imports become lookups in `modules`."""
    exports = ", ".join(_EXPORT.findall(source))
    body = _IMPORT.sub(r'\nconst \1 = modules["\2"];', source).replace("\nexport ", "\n")
    body = _INDENT_AND_COMMENT.sub("", _JSDOC.sub("", body))
    return f'modules["{name}"] = (() => {{\n{body}return {{ {exports} }};\n}})();\n'
