"""Writes the parts of the manual that come from the code: python docs/generate.py [--check]

A page marks such a part with `<!-- generated: NAME -->` and `<!-- end -->`. NAME is a function of `PARTS`.
"""

import ast
import inspect
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import patch

import click

import splitbrain
from splitbrain.bench.cli.commands import COMMANDS, cli
from splitbrain.bench.cli.new import TEMPLATES
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import OPTIONS, Arguments
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.checkers.anomaly_names import ANOMALIES, anomaly_name
from splitbrain.checkers.transactions.levels import DEFINITIONS as LEVELS
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.partitions import SHAPES
from splitbrain.nemesis.selection import PATTERNS
from splitbrain.reports.counterexample.glossary import MEANINGS, TRANSACTION_MEANINGS
from splitbrain.systems.external.declare import DEFAULT_TOLERANCE, MINORITY

DOCS = Path(__file__).resolve().parent
PART = re.compile(r"(<!-- generated: (\w+) -->\n).*?(<!-- end -->)", re.DOTALL)
BOUNDS = re.compile(r"\s*\[(\d+<=)?x[<>]=?\d+\]|; (\d+<=)?x[<>]=?\d+(?=\])")
EXAMPLE = re.compile(r"^>>> .*(?:\n.+)*", re.MULTILINE)
REFERENCE = re.compile(r"docs/reference/(\w+\.md#([\w-]+))")
AS_FOR_EXTERNAL = "As for `external`."
OPTION_KEYWORDS = {name for name, option in OPTIONS.items() if option.help}

IN_FULL = {
    "Run and check": ("run", "verify", "seeds", "check", "load"),
    "Describe a test": ("Test", "Request", "Fault", "Trigger"),
    "Declare a system": ("store", "Response", "Tls", "service", "external", "Tolerance", "Admin"),
    "Write a protocol": (
        *("Message", "Node", "Storage", "ClientNode", "Context"),
        *("Deployment", "FaultModel", "Bug", "System", "Monitor", "Knob", "Choice"),
    ),
}
"""The names that users write most, unless they have their own page. The other public names are only listed.

Each docstring has a doctest, which may use the variables of the earlier ones in its chapter.
"""

INTERFACES = ("Node", "ClientNode", "Context", "Storage", "Message", "Monitor")
"""The classes that users implement or receive. Their members are listed instead of their arguments."""

INTERNAL_FIELDS = {
    "Test": ("open_ended", "pins_operations"),
    "FaultModel": ("holds", "traced", "sockets", "default_groups"),
}
"""The fields that Splitbrain sets itself. They are still accepted, but the manual omits them."""

SUBJECTS = {
    "bench": "runs and workloads",
    "systems": "systems and adapters",
    "nemesis": "faults",
    "histories": "histories",
    "checkers": "checkers and models",
    "reports": "runs and workloads",
    "support": "times and errors",
    "errors": "times and errors",
}
"""The row in which the public names of each layer are listed."""

CLUSTER = """client = "etcd"
recipe = "systemctl"
nodes = {a = "127.0.0.1:1", b = "127.0.0.1:2", c = "127.0.0.1:3"}
commands = {cut = "cut {node} {from}", mend = "mend {node} {from}"}
"""


def current(page: Path) -> str:
    """The text of the page, with its generated parts as the code gives them now."""
    return PART.sub(lambda part: f"{part[1]}\n{PARTS[part[2]]()}\n\n{part[3]}", page.read_text("utf-8"))


def commands() -> str:
    """A section for each command. An option that several commands share is described at the first."""
    sections, described = [], {}
    own: dict[str, list[str]] = {}
    for name, command in _commands():
        context = click.Context(command, info_name=name)
        rows, shared = [], {}
        for option in command.params:
            if isinstance(option, click.Option) and (record := option.get_help_record(context)):
                flag, flags, text = (
                    max(re.findall(r"--[\w-]+", record[0].partition(" / ")[0]), key=len),
                    record[0],
                    BOUNDS.sub("", record[1]),
                )
                if (first := described.setdefault((flags, text), name)) == name:
                    described.setdefault((flags, text.partition("[default: ")[0].strip()), name)
                    own.setdefault(name, []).append(flag)
                    rows.append((f"`{flags}`", _prose(text)))
                else:
                    shared.setdefault(first, []).append(flag)
        arguments = " ".join(piece for piece in command.collect_usage_pieces(context) if piece != "[OPTIONS]")
        summary = _prose(command.help or "").partition("\n\n")[0]
        sections += [f"### {name}", f"`{arguments}`: {summary}" if arguments else summary]
        sections += [_table(("option", "meaning"), rows)] if rows else []
        for first, flags_of_both in shared.items():
            offered = [flag for flag in own[first] if flag not in own.get(name, ())]
            sections.append(f"Shared with `{first}`: {_some_of(offered, flags_of_both)}.")
    return "\n\n".join(sections)


def api() -> str:
    sections = []
    for title, names in IN_FULL.items():
        sections.append(f"## {title}")
        for name in names:
            value = getattr(splitbrain, name)
            description = _prose(value.__doc__).partition("\nArgs:\n")[0].strip()
            description = EXAMPLE.sub(r"```pycon\n\g<0>\n```", description)
            sections += [f"### {name}", description, _members(value) if name in INTERFACES else _arguments(value)]
    shown = {name for names in IN_FULL.values() for name in names}
    imports = (node for node in ast.parse(inspect.getsource(splitbrain)).body if isinstance(node, ast.ImportFrom))
    folders = {alias.name: node.module.partition(".")[0] for node in imports for alias in node.names}
    rows: dict[str, list[str]] = {subject: [] for subject in SUBJECTS.values()}
    for name in sorted({*splitbrain.__all__} - shown, key=lambda name: (name.lower(), name)):
        rows[SUBJECTS[folders[name]]].append(f"`{name}`")
    others = _table(("subject", "names"), [(subject, ", ".join(names)) for subject, names in rows.items()])
    text = "\n\n".join(filter(None, [*sections, "## Other names", others]))
    return REFERENCE.sub(lambda path: f"[{path[2].replace('-', ' ')}]({path[1]})", text)


def faults() -> str:
    meanings = {name: about.summary for name, about in FAMILIES.items()} | dict(PATTERNS)
    return _table(("fault", "what happens"), [(f"`{name}`", does) for name, does in meanings.items()])


def faults_by_mode() -> str:
    """Asks the kind of each mode to prepare a test with each fault. Nothing is started."""
    with tempfile.TemporaryDirectory() as folder, patch.object(sys, "path", [str(TEMPLATES / "service"), *sys.path]):
        (cluster := Path(folder, "cluster.toml")).write_text(CLUSTER)
        nodes, hosts = tuple(catalogue.SYSTEMS), {"remote": ["a", "b", "c"]}
        adapter: Any = import_module("tested")
        promises = splitbrain.Tolerance(
            kill=1, pause=1, crash=1, lose=1, reorder=True, torn=True, drift=0.1, jump=10**9
        )
        adapter.system = splitbrain.service(
            "s", adapter.store.main, adapter.Session, tolerance=promises, liveness=10**9, leads=_leads
        )
        modes: dict[str, tuple[Sequence[str], dict[str, Any]]] = {
            "simulated nodes": (nodes, {}),
            "simulated service": (("tested:system",), {}),
            "simulated Maelstrom": (("maelstrom_restarts",), {"binaries": {"": sys.executable}}),
            "simulated server": (("etcd",), {}),
            "simulated application": ((str(TEMPLATES / "compose" / "compose.yaml"),), {"mode": "simulated"}),
            "real nodes": (nodes, {"mode": "real", "network": "namespaces"}),
            "real server": (("etcd",), {"network": "namespaces"}),
            "real Maelstrom": (("maelstrom_restarts",), {"binaries": {"": sys.executable}, "mode": "real"}),
            "remote nodes": (nodes, hosts),
            "remote server": (("etcd",), {**hosts, "network": "proxies"}),
            "running cluster": ((str(cluster),), {}),
        }
        rows: dict[tuple[str, ...], list[str]] = {}
        for name in (*FAMILIES, *PATTERNS):
            cells = tuple("✓" if _accepts(name, *mode) else "" for mode in modes.values())
            rows.setdefault(cells, []).append(f"`{name}`")
    assert all(map(any, zip(*rows, strict=True))), "a mode has refused every test"
    return _table(("faults", *modes), [(", ".join(names), *cells) for cells, names in rows.items()])


def shapes() -> str:
    return _table(("shape", "links that are cut"), [(f"`{name}`", shape.summary) for name, shape in SHAPES.items()])


def levels() -> str:
    return _table(("level", "guarantee"), [(f"`{level}`", promise) for level, promise in LEVELS.items()])


def anomalies() -> str:
    return _anomaly_table(MEANINGS)


def transaction_anomalies() -> str:
    return _anomaly_table(TRANSACTION_MEANINGS)


def _anomaly_table(meanings: Mapping[str, str]) -> str:
    rows = [
        (anomaly_name(name), meaning, f"`{name}`" if name in ANOMALIES else "") for name, meaning in meanings.items()
    ]
    return _table(("name", "meaning", "name in JSON, if different"), rows)


PARTS: dict[str, Callable[[], str]] = {
    part.__name__: part
    for part in (
        *(commands, api),
        *(faults, faults_by_mode, shapes),
        *(levels, anomalies, transaction_anomalies),
    )
}


def _commands() -> Iterable[tuple[str, click.Command]]:
    for name in sorted(COMMANDS, key=lambda name: name != "run"):
        command = cli.get_command(click.Context(cli), name)
        assert command is not None
        if isinstance(command, click.Group):
            yield from ((f"{name} {word}", inner) for word, inner in command.commands.items())
        else:
            yield name, command


def _leads() -> bool:
    return False


def _accepts(fault: str, names: Sequence[str], settings: dict[str, Any]) -> bool:
    asked: dict[str, Any] = {"faults": "none", "upgrade": "old:new"} if fault == "upgrade" else {"faults": fault}
    if fault == "idle":  # It is never drawn.
        asked = {"faults": [splitbrain.Fault(family="idle", at="1s", lasts="1s", delay="1m")]}
    for name in names:
        # The service promises all that a service can. Bundled systems do not, so they may go beyond their tolerance.
        for beyond in (False,) if name == "tested:system" else (False, True):
            with suppress(splitbrain.UsageError):
                test = splitbrain.Test(system=name, seed=1, beyond_tolerance=beyond, **asked, **settings)
                if (plan := prepare(test).plan).faults or plan.stalls:
                    return True
    return False


def _arguments(value: Callable[..., object]) -> str:
    """A list of the arguments. Those that `splitbrain run` or `external` describes are only named."""
    labels, meanings, of_external = _labels(value), _meanings(value), _labels(splitbrain.external)
    options = [name for name in labels if value is splitbrain.Test and name in OPTION_KEYWORDS and name not in meanings]
    shared = [name for name in labels if meanings.get(name) == AS_FOR_EXTERNAL and labels[name] == of_external[name]]
    own = (name for name in labels if name not in (*options, *shared))
    items = "\n".join(f"- {labels[name]}: {' '.join(meanings.get(name, '').split())}" for name in own)
    notes = []
    if options:
        notes.append(f"The other arguments are [options of `run`](commands.md#run): {_names(options)}.")
    if shared:
        notes.append(f"Shared with [`external`](#external): {_names(shared)}.")
    if inspect.isfunction(value) and (keywords := inspect.getfullargspec(value).kwonlyargs):
        notes.append(f"Keyword-only from `{keywords[0]}` on.")
    return f"{items}\n\n{' '.join(notes)}".strip()


def _labels(value: Callable[..., object]) -> dict[str, str]:
    """Each argument's name, type and default. A default of None is not repeated in the type."""
    types = _written_types(value)
    omitted = INTERNAL_FIELDS.get(value.__name__, ())
    labels = {}
    for name, parameter in inspect.signature(value).parameters.items():
        if parameter.kind is parameter.VAR_KEYWORD:
            labels[name] = f"**`**{name}`**"
        elif name not in omitted and not name.startswith("_"):
            members = _union_members(ast.parse(types[name], mode="eval").body)
            kind = " or ".join(f"`{each}`" for each in members if each != "None" or parameter.default is not None)
            labels[name] = f"**`{name}`** ({kind}, {_default(parameter, types[name])})"
    return labels


def _names(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _union_members(annotation: ast.expr) -> list[str]:
    """Split a union, but not the unions inside its members: `str | list[str | int]` has two members."""
    if isinstance(annotation, ast.BinOp):
        return [*_union_members(annotation.left), *_union_members(annotation.right)]
    return [ast.unparse(annotation)]


def _members(interface: type) -> str:
    """A table of the documented methods and properties that the class itself defines."""
    rows = []
    for name, member in vars(interface).items():
        if name.startswith("_") or not member.__doc__:
            continue
        if isinstance(member, property):
            rows.append((f"`{name}`", member.__doc__))
        elif inspect.isfunction(member):
            _, *parameters = inspect.signature(member).parameters.values()
            untyped = ", ".join(str(each.replace(annotation=each.empty)) for each in parameters)
            rows.append((f"`{name}({untyped})`", member.__doc__))
    return _table(("member", "description"), rows) if rows else ""


def _written_types(value: Any) -> dict[str, str]:
    """The types as the source spells them. A class accepts those of its `__init__` for type checkers, if it has one."""
    if value is splitbrain.Test:
        return {"system": "str | System", **_written_types(Arguments)}
    types = {}
    for node in ast.walk(ast.parse(inspect.getsource(value))):  # Breadth first, so `__init__` replaces the fields.
        if isinstance(node, ast.FunctionDef) and node.name in ("__init__", value.__name__):
            arguments = (each for each in ast.walk(node.args) if isinstance(each, ast.arg))
            types |= {each.arg: ast.unparse(each.annotation) for each in arguments if each.annotation}
        elif isinstance(node, ast.AnnAssign) and inspect.isclass(value):
            # A field precedes any local variable of the same name.
            types.setdefault(ast.unparse(node.target), ast.unparse(node.annotation))
    return {name: written.strip("'") for name, written in types.items()}


def _meanings(value: Callable[..., object]) -> dict[str, str]:
    """The entries below `Args:` in the docstring."""
    section = (inspect.getdoc(value) or "").partition("\nArgs:\n")[2]
    return dict(re.findall(r"^    (\w+): (.*(?:\n        .*)*)", section, re.MULTILINE))


def _default(parameter: inspect.Parameter, written_type: str) -> str:
    default = parameter.default
    if default is parameter.empty:
        return "required"
    if default in (None, ..., "", (), {}) or repr(default) == "<factory>":
        return "optional"
    if default is MINORITY or default is DEFAULT_TOLERANCE:
        return "default a minority"
    if "Duration" in written_type and default:
        return f'default `"{default / splitbrain.SECOND:g}s"`'
    return f"default `{default!r}`".replace("'", '"')


def _some_of(flags: Sequence[str], chosen: Sequence[str]) -> str:
    """The chosen flags, or the exceptions if that is shorter."""
    others = [flag for flag in flags if flag not in chosen]
    start, listed = ("all other options except ", others) if 0 < len(others) < len(chosen) else ("", chosen)
    return start + _names(listed)


def _prose(text: str) -> str:
    return inspect.cleandoc(text).replace("\b\n", "")


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "| " + " | ".join(" ".join(cell.split()).replace("|", "\\|") for cell in cells) + " |"

    return "\n".join((line(head), "|---" * len(head) + "|", *map(line, rows)))


if __name__ == "__main__":
    stale = {page: text for page in sorted(DOCS.rglob("*.md")) if (text := current(page)) != page.read_text("utf-8")}
    if stale and "--check" in sys.argv:
        sys.exit(f"out of date: {', '.join(page.name for page in stale)}; run python docs/generate.py")
    for page, text in stale.items():
        page.write_text(text, "utf-8")
