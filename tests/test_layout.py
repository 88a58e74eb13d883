"""The architecture as a test: layers import downwards only, every package is shipped, modules stay small."""

import ast
import importlib
import importlib.util
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import networkx
import pytest

from splitbrain.bench.runtimes.ssh.upload import SUBPACKAGES
from splitbrain.support.loading import resolve

ROOT = Path(__file__).resolve().parents[1]
LAYERS = ("histories", "checkers", "systems", "nemesis", "reports", "bench")
ORDERS = {
    "": ("errors", "support", *LAYERS),
    "reports": ("formatting", "events", "counterexample", "model", "metrics", "terminal", "traffic", "trace", "html"),
    "bench": (
        *("exit_codes", "verdict_guard", "definition", "workloads", "runtimes", "applications", "setup", "storage"),
        *("checking", "recorder", "runner", "walks", "time_budget", "diagnosis", "pipeline"),
        *("secondary_failures", "investigation", "date_fallback"),
        *("shrinking", "search", "regression", "model_checking", "campaign"),
        *("labs", "kits", "testing", "web", "cli"),
    ),
    "bench.pipeline": (
        *("steering", "preparation", "slow_run", "run_writer", "execution", "traced_rerun", "run_result"),
        *("run_settings", "replay_check", "run_analysis", "run"),
    ),
    "bench.campaign": (
        "execution",
        "grouping",
        "tracking",
        "output",
        "screen",
        "seed_series",
        "session",
        "orchestration",
    ),
    "bench.runtimes": (
        *("arch", "actions", "activity", "file_limit", "file_usage", "permission_hints", "nested_loop", "runtime"),
        *("provenance", "capabilities", "kind", "bundle", "assertions", "crashes", "base"),
        *("nodes", "services", "processes", "shims", "ssh", "tracer", "network_advice"),
        *("node_simulator", "node_processes", "adapters", "maelstrom", "live_cluster", "registry"),
    ),
}
"""The entries of these packages. Each may import only from entries before it."""
MAY_LOAD_LATE = {
    "histories/history.py": ("histories.", "checkers.linearizability.as_porcupine", "reports.", "bench.checking."),
    "checkers/verdict.py": ("reports.",),
    "bench/definition/catalogue.py": ("bench.workloads.", "bench.labs.", "bench.applications.", "bench.runtimes."),
    "bench/pipeline/run_result.py": ("bench.pipeline.run",),
    "bench/definition/user_files.py": ("bench.applications.",),
    "bench/definition/workload.py": ("bench.definition.catalogue",),
    "checkers/models/catalogue.py": ("checkers.data_types.", "checkers.streams.", "checkers.models."),
    "checkers/models/grow_only_sets.py": ("checkers.models.mutable_sets",),
    "reports/traffic/accesses.py": ("reports.traffic.sql_accesses",),
    "nemesis/fault.py": ("nemesis.family",),
    "systems/database.py": ("systems.external.catalogue",),
}
"""The only upward references, all lazy: convenience methods such as `History.plot`, and look-ups by name."""
PRODUCT_TESTS = {
    "a lab": (
        r"\.lab\b|\bis_lab\b|\blab (is|and|or|else)\b|isinstance\([^)]*Lab",
        ("bench/labs/", "bench/kits/", "bench/cli/lab.py"),
        {
            "systems/traits.py",
            "systems/stores/declare.py",
            "systems/stores/process_channel.py",
            "bench/search/scheduler.py",
        },
    ),
    "an application": (
        r"\.application\b|is_application\b",
        ("bench/applications/",),
        {"systems/traits.py", "systems/groups.py", "systems/external/declare.py", "bench/search/walks.py"},
    ),
    "a mode's name": (
        r'\b(world|mode) (==|!=|in|not in) \(?(None, )?("(simulated|real|local|remote)"|RUNNING|\*MODES)',
        (),
        {
            "systems/mode_names.py",
            "systems/system.py",
            "bench/definition/catalogue.py",
            "bench/definition/defaults.py",
            "bench/definition/test.py",
            "bench/runtimes/capabilities.py",
            "bench/runtimes/registry.py",
            "bench/runtimes/adapters/kind.py",
            "bench/runtimes/maelstrom/kind.py",
        },
    ),
}
"""For each product: a pattern for code that tests for it, its own code, and the other files that may still do so.

These lists may only shrink. Other code asks for a property in systems/traits.py, or for one of a `RuntimeKind`.
"""
RUNTIMES = {"node_simulator", "node_processes", "adapters", "maelstrom", "live_cluster"}
TEMPLATES = ROOT / "bench" / "templates"
"""What `splitbrain new` writes: code of its users."""
FOLDERS = [*(ROOT / layer for layer in LAYERS), ROOT / "splitbrain" / "support"]
MODULES = sorted(path for folder in FOLDERS for path in folder.rglob("*.py") if not path.is_relative_to(TEMPLATES))


def name_of(path: Path) -> tuple[str, ...]:
    """The parts of a module's name after `splitbrain`."""
    parts = path.relative_to(ROOT).with_suffix("").parts
    return parts[1:] if parts[0] == "splitbrain" else parts


@cache
def syntax_tree(path: Path) -> ast.Module:
    return ast.parse(path.read_text())


def statements(path: Path) -> Iterator[ast.AST]:
    """Like `ast.walk`, but skips the expressions, which are most of the nodes."""
    pending: list[ast.AST] = [syntax_tree(path)]
    while pending:
        yield (node := pending.pop())
        pending += (child for child in ast.iter_child_nodes(node) if not isinstance(child, ast.expr))


@cache
def import_statements() -> list[tuple[Path, ast.ImportFrom]]:
    """Each `from … import` of the source, with its file."""
    nodes = ((path, node) for path in MODULES for node in statements(path))
    return [(path, node) for path, node in nodes if isinstance(node, ast.ImportFrom)]


@cache
def imports() -> list[tuple[str, tuple[str, ...], tuple[str, ...]]]:
    """Each import within the project: its place, the importer, and the imported. Late loading counts too."""
    found = []
    for path, node in import_statements():
        named = node.module.split(".") if node.module else []
        if node.level:
            module = (*name_of(path)[: -node.level], *named)
        elif named[0] == "splitbrain":
            module = tuple(named[1:])
        else:
            continue
        if node.is_lazy and may_load_late(path, ".".join(module)):
            continue
        place = f"{path.relative_to(ROOT)}:{node.lineno}"
        found += [(place, name_of(path), (*module, alias.name)) for alias in node.names]
    for path, home, package in late_names():
        file = path.relative_to(ROOT).as_posix()
        name = importlib.util.resolve_name(home.partition(":")[0], package).removeprefix("splitbrain.")
        if not may_load_late(path, name):
            found.append((f"{file}: {home}", name_of(path), tuple(name.split("."))))
    return found


def may_load_late(importer: Path, module: str) -> bool:
    allowed = MAY_LOAD_LATE.get(importer.relative_to(ROOT).as_posix(), ())
    return module.removeprefix("splitbrain.").startswith(allowed)


def late_names() -> Iterator[tuple[Path, str, str]]:
    """Each string such as `"splitbrain.bench.pipeline.run:run"`, with its file and that file's package."""
    for path in MODULES:
        for home in re.findall(r'"((?:splitbrain)?\.[\w.]+:\w+)"', path.read_text()):
            yield path, home, ".".join(("splitbrain", *name_of(path)[:-1]))


def entries(package: str) -> Iterator[tuple[str, str, str]]:
    """Each import from one entry of the package to another: its place, and the two entries."""
    prefix = tuple(filter(None, package.split(".")))
    depth = len(prefix)
    for place, importer, imported in imports():
        if importer[:depth] == imported[:depth] == prefix and imported[depth:] and importer[depth] != imported[depth]:
            yield place, importer[depth], imported[depth]


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize("package", ORDERS)
def test_imports_follow_the_layer_order(package: str) -> None:
    order = ("__version__", *ORDERS[package])
    upward = {f"{place} imports {to}" for place, at, to in entries(package) if order.index(to) > order.index(at)}
    assert not upward


@pytest.mark.slow
def test_no_runtime_imports_another() -> None:
    assert not {f"{place} imports {to}" for place, at, to in entries("bench.runtimes") if {at, to} <= RUNTIMES}


@pytest.mark.slow
def test_checking_a_file_is_apart_from_deciding_a_run() -> None:
    assert not {f"{place} imports {to}" for place, at, to in entries("bench.checking") if {at, to} == {"files", "runs"}}


@pytest.mark.slow
@pytest.mark.parametrize("product", PRODUCT_TESTS)
def test_only_the_listed_files_test_for_a_product(product: str) -> None:
    pattern, own_code, allowed = PRODUCT_TESTS[product]
    files = {path.relative_to(ROOT).as_posix(): path for path in MODULES}
    testing = {name for name, path in files.items() if re.search(pattern, code_of(path))}
    outside = {name for name in testing if not name.startswith(own_code)}
    assert not outside - allowed, f"these files test for {product}: ask for a property instead"
    assert not allowed - outside, f"these files no longer test for {product}: remove them from the list"


def code_of(path: Path) -> str:
    """The file without its docstrings, comments and imports."""
    return re.sub(r'(?ms)""".*?"""|#[^\n]*|^ *from \S+ import', "", path.read_text())


def test_at_most_six_modules_are_loose_in_bench() -> None:
    assert len([path for path in (ROOT / "bench").glob("*.py") if path.name != "__init__.py"]) <= 6


@pytest.mark.slow
def test_no_two_folders_import_each_other() -> None:
    packages = {name_of(path)[:-1] for path in MODULES}
    for package in packages:
        folders = networkx.DiGraph(
            (at, to) for _, at, to in entries(".".join(package)) if {(*package, at), (*package, to)} <= packages
        )
        assert not list(networkx.simple_cycles(folders)), package


@pytest.mark.slow
def test_no_files_of_histories_import_each_other_in_a_circle() -> None:
    files = {name_of(path) for path in MODULES}
    graph = networkx.DiGraph()
    for _, importer, imported in imports():
        if importer[0] == "histories":
            candidates = (imported, imported[:-1], (*imported[:-1], "__init__"))
            graph.add_edges_from([(importer, each) for each in candidates if each in files][:1])
    assert graph.has_edge(("histories", "store"), ("histories", "history"))
    assert not [files for files in networkx.strongly_connected_components(graph) if len(files) > 1]


def names_in(*nodes: ast.AST) -> set[str]:
    return {each.id for node in nodes for each in ast.walk(node) if isinstance(each, ast.Name)}


def names_outside_annotations(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Name):
        yield node.id
    elif not isinstance(node, ast.TypeAlias):
        annotations = getattr(node, "annotation", None), getattr(node, "returns", None)
        for child in ast.iter_child_nodes(node):
            if child not in annotations:
                yield from names_outside_annotations(child)


def runtime_imports(path: Path, package: str) -> Iterator[str]:
    """Yield the dotted names that the code imports, except lazy ones that are only annotations or may load late."""
    used = set(names_outside_annotations(syntax_tree(path)))
    for node in statements(path):
        if isinstance(node, ast.ImportFrom):
            module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                if not node.is_lazy or ((alias.asname or alias.name) in used and not may_load_late(path, module)):
                    yield f"{module}.{alias.name}"


@pytest.mark.slow
@pytest.mark.sample
def test_no_runtime_import_cycles() -> None:
    paths = {*MODULES, *(ROOT / "splitbrain").glob("*.py")}
    modules = {".".join(("splitbrain", *name_of(path))).removesuffix(".__init__"): path for path in paths}
    graph = networkx.DiGraph()
    for importer, path in modules.items():
        package = ".".join(("splitbrain", *name_of(path)[:-1]))
        for name in runtime_imports(path, package):
            graph.add_edge(importer, name if name in modules else name.rpartition(".")[0])
    call_time_import = ("splitbrain.bench.pipeline.preparation", "splitbrain.bench.runner.suite_length")
    assert graph.has_edge(*call_time_import)
    assert not [cycle for cycle in networkx.strongly_connected_components(graph) if len(cycle) > 1]


@pytest.mark.slow
def test_no_function_imports() -> None:
    """The exceptions run in an older Python, or load modules on purpose at that moment."""
    exceptions = ("bench/runtimes/tracer/lines/python_hook.py", "bench/cli/run.py")
    for path in MODULES:
        for function in (node for node in statements(path) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)):
            has_import = any(isinstance(node, ast.Import | ast.ImportFrom) for node in ast.walk(function))
            assert not has_import or path.relative_to(ROOT).as_posix() in exceptions, f"{path}:{function.lineno}"


def lazy_imports(path: Path) -> set[str]:
    nodes = (node for node in syntax_tree(path).body if getattr(node, "is_lazy", False))
    return {(alias.asname or alias.name).partition(".")[0] for node in nodes for alias in node.names}


@pytest.mark.slow
def test_no_field_resolves_a_lazy_import() -> None:
    """A Struct or dataclass evaluates the annotations of its fields when it is defined, unless they are quoted."""
    for path in MODULES:
        classes = (node for node in statements(path) if isinstance(node, ast.ClassDef))
        members = (member for node in classes if node.bases or node.decorator_list for member in node.body)
        annotations = (member.annotation for member in members if isinstance(member, ast.AnnAssign))
        assert not names_in(*annotations) & lazy_imports(path), path


@pytest.mark.slow
@pytest.mark.sample
def test_every_lazy_import_of_our_own_code_resolves() -> None:
    """The type checker accepts a name that only a stub of a native module has."""
    for path, node in import_statements():
        package = ".".join(("splitbrain", *name_of(path)[:-1]))
        module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
        if node.is_lazy and module.startswith("splitbrain") and importlib.util.find_spec(module):
            names = [alias.name for alias in node.names]
            imported = __import__(module, fromlist=names)
            assert all(hasattr(imported, name) for name in names), f"{path}:{node.lineno}"


@pytest.mark.slow
def test_native_modules_are_imported_lazily() -> None:
    """An SSH host gets only Python files, and imports the user's system with its workloads and checkers."""
    imports_of_native = [(path, node) for path, node in import_statements() if "_native" in (node.module or "")]
    assert imports_of_native
    assert not [f"{path}:{node.lineno}" for path, node in imports_of_native if not node.is_lazy]


@pytest.mark.slow
def test_frozen_objects_are_never_mutated() -> None:
    """An object may complete itself while it is made. `vars()` is written to only where it belongs to foreign code."""
    of_foreign_code = (
        "bench/labs/",
        "bench/runtimes/services/",
        "bench/runtimes/adapters/driver_stubs",
        "bench/testing/",
    )
    through_vars = r"(vars\([\w.]+\)|\.__dict__)(\[[^]]+\] = |\.(update|setdefault|pop)\(| \|= )"
    into_a_history = r"__setattr__\([\w.]*history\b"
    for path in MODULES:
        name, text = str(path.relative_to(ROOT)), path.read_text()
        assert name.startswith(of_foreign_code) or not re.search(through_vars, text), name
        assert name == "histories/history.py" or not re.search(into_a_history, text), name


@pytest.mark.slow
def test_no_relative_import_leaves_its_top_level_folder() -> None:
    """An editor opens `nemesis/pacing.py` by its real path, where `..support` leads nowhere."""
    for path, node in import_statements():
        assert node.level < len(path.relative_to(ROOT).parts), f"{path}:{node.lineno}"


@pytest.mark.slow
def test_imports_within_a_top_level_folder_are_relative() -> None:
    for path, node in import_statements():
        own_folder = ["splitbrain", name_of(path)[0]]
        assert node.level or node.module.split(".")[:2] != own_folder, f"{path}:{node.lineno}"


def test_every_name_for_late_loading_resolves() -> None:
    homes = {(home, package) for _, home, package in late_names()}
    assert {"splitbrain.systems.raft:system", ".queues:queue"} <= {home for home, _ in homes}
    for home, package in homes:
        assert resolve(home, package) is not None


@pytest.mark.slow
def test_porcupine_stands_alone() -> None:
    inside = ("checkers", "porcupine")
    assert not [place for place, importer, imported in imports() if importer[:2] == inside != imported[:2]]


def test_every_layer_is_shipped() -> None:
    assert f"LAYERS = {LAYERS}".replace("'", '"') in (ROOT / "setup.py").read_text()
    assert (ROOT / "src" / "splitbrain").resolve() == ROOT / "splitbrain"


def test_every_subpackage_is_installed_and_uploaded() -> None:
    subpackages = {path.parent.name for path in (ROOT / "splitbrain").glob("*/__init__.py")}
    assert subpackages == set(SUBPACKAGES) == {folder.name for folder in FOLDERS}
    for name in subpackages.difference(LAYERS):
        assert f'"splitbrain.{name}": "splitbrain/{name}"' in (ROOT / "setup.py").read_text()


def test_every_folder_of_code_is_a_package() -> None:
    for path in MODULES:
        assert (path.parent / "__init__.py").exists(), path


def test_links_resolve() -> None:
    for layer in LAYERS:
        assert (ROOT / "splitbrain" / layer).resolve() == ROOT / layer


def test_readme_gives_the_command_that_ci_runs() -> None:
    readme, ci = (ROOT / "README.md").read_text(), (ROOT / ".ci" / "run").read_text()
    assert "pip install -e . && splitbrain demo" in readme
    assert "pip install -e '.[test-core]' && pytest" in readme
    assert readme.count("pip install") == 2
    assert "-e '.[test,databases]'" in ci
    assert "\n  pytest --tier-report\n" in ci


def test_no_module_is_longer_than_600_lines() -> None:
    for path in MODULES:
        assert len(path.read_text().splitlines()) <= 600, path


def test_ci_scripts_have_valid_references() -> None:
    for script in filter(Path.is_file, (ROOT / ".ci").rglob("*")):
        text = script.read_text()
        for name in re.findall(r"(?:tests|benchmarks)/(?:[\w/*]|\.\d)+(?:\.py|\.md)?", text):
            assert any(ROOT.glob(name)), f"{script}: {name}"
        for package, names in re.findall(r"from (splitbrain[\w.]*) import ([\w, ]+)", text):
            for name in names.split(", "):
                assert hasattr(importlib.import_module(package), name) or importlib.import_module(f"{package}.{name}")


@pytest.mark.slow
def test_only_the_arch_folders_depend_on_the_processor() -> None:
    """Other code may pass on `host_architecture()`, but neither detects an architecture nor branches on one."""
    processor_specific = re.compile(
        r"platform\.machine|uname\(\)\.machine|__(x86_64|aarch64)__|iced_x86"
        r'|([=!]=|\bis|\bis not|\bin) \(?(X86_64|AARCH64|"x86_64"|"aarch64"|"amd64"|"arm64")'
        r"|\basm\b.*\(|user_\w*regs_struct|PTRACE_[GS]ET\w*REGS|registers\.raw|AUDIT_ARCH_[A-Z]|EM_(X86|AARCH)"
    )
    native = [path for folder in FOLDERS for path in folder.rglob("*") if path.suffix in (".c", ".h", ".cpp", ".hpp")]
    outside = [path for path in (*MODULES, *native) if "arch" not in path.relative_to(ROOT).parts]
    assert not [path for path in outside if processor_specific.search(path.read_text("utf-8"))]
