"""What `import splitbrain` offers. A change of this list is a change for every user."""

import ast
import subprocess
import sys
from pathlib import Path

import splitbrain

NAMES = [
    "ANY",
    "Adapter",
    "Admin",
    "Aim",
    "Broken",
    "Budget",
    "Bug",
    "Calls",
    "Check",
    "Checker",
    "Choice",
    "ClientNode",
    "CombinedStep",
    "Command",
    "Completion",
    "Connection",
    "Context",
    "ContractError",
    "CourseLab",
    "Deployment",
    "Effect",
    "Event",
    "Evidence",
    "Fault",
    "FaultModel",
    "FileJournal",
    "Generator",
    "Group",
    "History",
    "HistoryError",
    "Http",
    "Invocation",
    "Journal",
    "Knob",
    "Lines",
    "MemoryJournal",
    "Message",
    "Mix",
    "Model",
    "Monitor",
    "NarrowStep",
    "NemesisEvent",
    "Node",
    "Operation",
    "Outcome",
    "Outline",
    "PerKey",
    "Plan",
    "Process",
    "Program",
    "Recorder",
    "Redis",
    "Refused",
    "Repeat",
    "Request",
    "Response",
    "RunDirectoryError",
    "RunRecord",
    "RunResult",
    "SECOND",
    "Scene",
    "Site",
    "SplitbrainError",
    "Stalls",
    "Storage",
    "System",
    "Test",
    "Tls",
    "Tolerance",
    "Trigger",
    "Unit",
    "Unknown",
    "UsageError",
    "Validity",
    "Value",
    "Verdict",
    "WalkStep",
    "Workload",
    "campaign_results",
    "cas_register",
    "check",
    "dependency_graph",
    "external",
    "kv",
    "linearizable",
    "load",
    "minority",
    "register",
    "run",
    "save",
    "seeds",
    "service",
    "stats",
    "store",
    "verify",
]


def test_public_names_match_the_expected_list() -> None:
    assert splitbrain.__all__ == NAMES


def test_every_name_loads_and_is_listed() -> None:
    assert set(NAMES) <= set(dir(splitbrain))
    for name in NAMES:
        assert getattr(splitbrain, name) is not None


def test_type_checkers_see_the_same_names() -> None:
    tree = ast.parse(Path(splitbrain.__file__).read_text())
    seen = [alias.asname for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) for alias in node.names]
    assert sorted(name for name in seen if name and not name.startswith("_")) == NAMES


def test_importing_splitbrain_loads_only_its_import_support() -> None:
    code = "import sys, splitbrain; print([name for name in sys.modules if name.startswith('splitbrain.')])"
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True)
    assert loaded == "['splitbrain.support', 'splitbrain.support.module_path', 'splitbrain.support.lazy_names']\n"
