"""The mutants of tests/helpers/kernel_mutants.py stay usable. That script compiles and runs them, which takes long."""

from kernel_mutants import ROOT, mutants
from oracles.agreement import check_kernel
from oracles.random_columns import is_linearizable, rare_histories

from splitbrain.checkers.linearizability.engines.search_result import PruningRule


def test_each_mutant_changes_the_code_of_its_header() -> None:
    for mutant in mutants():
        lines = (ROOT / "checkers" / "_native" / mutant.file).read_text().splitlines()
        assert any(mutant.words in line.partition("//")[0] for line in lines), mutant.name


def test_each_pruning_rule_has_a_mutant() -> None:
    broken = {mutant.name.partition(":")[0].upper() for mutant in mutants()}
    assert broken >= {rule.name for rule in PruningRule}


def test_histories_that_expose_broken_rules_agree_with_brute_force() -> None:
    for columns in rare_histories():
        check_kernel(columns, is_linearizable(columns))
