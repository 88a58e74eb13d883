"""Mutation testing: measures how many random changes to four bundled systems the default faults detect.

    PYTHONHASHSEED=0 python benchmarks/detection/mutants.py [--seed 1] [--count 100] [--limit 5] [NUMBER...]

A mutant has one changed comparison, condition, number or statement. It runs with consecutive seeds until a run fails or
the CPU limit is reached. Some mutants are equivalent or only slower, so the rate is a lower bound: review the
survivors. Mutants exist only in the memory of a forked process. NUMBERs select mutants from the sample.
"""

import ast
import copy
import multiprocessing
import random
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from importlib.machinery import SourceFileLoader
from itertools import cycle, product
from pathlib import Path
from types import CodeType

import click

import splitbrain

SYSTEMS = Path(splitbrain.__file__).parent / "systems"
PROTOCOLS = {
    "raft": "election log membership reads replica replication server snapshots state transfer",
    "paxos": "replica synod",
    "primary_backup": "client server store view_service",
    "sharded": "client configuration master server store",
}
"""The modules with the protocol of each system, without invariants, planted bugs and deployments."""
VARIANTS = {"raft": ("raft", "raft_membership")}
"""Systems that run alternately, because neither covers all the code."""
UNUSED = {"probe", "role", "status", "command", "part_names", "least_moves", "Acceptor", "Proposer", "Status"}
"""Functions and classes that only observers and labs use."""
COMPARISONS: dict[type[ast.cmpop], tuple[type[ast.cmpop], ...]] = {
    ast.Lt: (ast.LtE, ast.GtE),
    ast.LtE: (ast.Lt, ast.Gt),
    ast.Gt: (ast.GtE, ast.LtE),
    ast.GtE: (ast.Gt, ast.Lt),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
}
"""The replacements of each comparison: one that is off by one, and the opposite."""
HANG_SECONDS = 3
"""The CPU time beyond the limit after which a run counts as hung."""


@dataclass(frozen=True)
class Mutant:
    """A module in whose syntax tree the node `new` replaces `old`."""

    system: str
    path: Path
    tree: ast.Module
    old: ast.expr | ast.stmt
    new: ast.expr | ast.stmt

    def __str__(self) -> str:
        place = f"{self.path.relative_to(SYSTEMS)}:{self.old.lineno}"
        return f"{place} {ast.unparse(self.old):.70} -> {ast.unparse(self.new):.70}"

    def code(self) -> CodeType:
        # Seeding the memo makes deepcopy substitute the new node for the old one.
        tree = copy.deepcopy(self.tree, {id(self.old): ast.copy_location(self.new, self.old)})
        return compile(ast.fix_missing_locations(tree), self.path, "exec")


def sample(seed: int, count: int) -> list[Mutant]:
    """Sample mutants round-robin from the systems. A larger sample starts with the same mutants."""
    piles = [list(mutants_of(system)) for system in PROTOCOLS]
    for system, pile in zip(PROTOCOLS, piles, strict=True):
        random.Random(f"{seed} {system}").shuffle(pile)
    return [mutant for turn in zip(*piles, strict=False) for mutant in turn][:count]


def mutants_of(system: str) -> Iterator[Mutant]:
    for module in PROTOCOLS[system].split():
        path = SYSTEMS / system / f"{module}.py"
        tree = ast.parse(path.read_bytes())
        yield from (Mutant(system, path, tree, old, new) for old, new in changes_below(tree, ""))


Change = tuple[ast.expr | ast.stmt, ast.expr | ast.stmt]


def changes_below(node: ast.AST, function: str) -> Iterator[Change]:
    """The changes in the bodies of functions at and below a node. Assertions and errors stay as they are."""
    match node:
        case ast.Assert() | ast.Raise():
            pass
        case ast.FunctionDef(name=name, body=body) | ast.ClassDef(name=name, body=body):
            for statement in () if name in UNUSED else body:
                yield from changes_below(statement, name if isinstance(node, ast.FunctionDef) else "")
        case _:
            if function:
                yield from changes_at(node, constructs=function == "__init__")
            for child in ast.iter_child_nodes(node):
                yield from changes_below(child, function)


def changes_at(node: ast.AST, *, constructs: bool) -> Iterator[Change]:
    """The changes of one node. Statements that define a variable or an attribute stay, or the next use would raise."""
    match node:
        case ast.Compare(left=left, ops=[operator], comparators=right):
            yield from ((node, ast.Compare(left, [other()], right)) for other in COMPARISONS.get(type(operator), ()))
        case ast.BoolOp(op=operator, values=values):
            yield node, ast.BoolOp(ast.And() if isinstance(operator, ast.Or) else ast.Or(), values)
            for dropped in values:
                rest = [value for value in values if value is not dropped]
                yield node, ast.BoolOp(operator, rest) if len(rest) > 1 else rest[0]
        case ast.Constant(value=int(number)) if not isinstance(number, bool):
            yield from ((node, ast.Constant(number + step)) for step in (1, -1))
        case ast.If(body=[*_, ast.Return() | ast.Break() | ast.Continue()], orelse=[]):
            yield node.test, ast.Constant(False)
        case ast.If():
            yield node.test, ast.Constant(True)
        case ast.Return(value=None) | ast.AugAssign() | ast.Delete():
            yield node, ast.Pass()
        case ast.Expr(value=ast.Call()) | ast.Assign() if not constructs:
            stores = (each for each in ast.walk(node) if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store))
            if isinstance(node, ast.Expr) or not any(stores):
                yield node, ast.Pass()


def search(mutant: Mutant, limit: float) -> tuple[bool, str]:
    """Return whether the mutant is detected within the CPU limit, and a description of the result."""
    return with_mutant(mutant, limit + HANG_SECONDS, partial(hunt, VARIANTS.get(mutant.system, [mutant.system]), limit))


def with_mutant(mutant: Mutant, seconds: float, test: Callable[[], tuple[bool, str]]) -> tuple[bool, str]:
    """Run `test` in a forked process that imports the mutant and has a CPU limit."""
    context = multiprocessing.get_context("fork")
    from_child, to_parent = context.Pipe(duplex=False)

    def run_in_child() -> None:
        load = SourceFileLoader.get_code
        SourceFileLoader.get_code = lambda loader, name: (  # type: ignore[assignment, method-assign]
            mutant.code() if Path(loader.path) == mutant.path else load(loader, name)
        )
        signal.setitimer(signal.ITIMER_PROF, seconds)
        to_parent.send(test())

    child = context.Process(target=run_in_child)
    child.start()
    child.join()
    if child.exitcode == -signal.SIGPROF:
        return True, "a run never ends"
    if child.exitcode:
        raise click.ClickException(f"the search for {mutant} ended with the status {child.exitcode}")
    found, description = from_child.recv()
    return found, description


def hunt(systems: Sequence[str], limit: float, workloads: Sequence[str] = ()) -> tuple[bool, str]:
    """Run the systems with these workloads (default: all) until a run fails or the CPU seconds are used up."""
    workloads = workloads or import_module(f"splitbrain.systems.{systems[0]}.system").system.workloads
    begun = time.process_time()
    for seed, (workload, system) in enumerate(cycle(product(workloads, systems)), 1):
        try:
            found_by = splitbrain.run(splitbrain.Test(system=system, workload=workload, seed=seed)).found_by
        except splitbrain.ContractError:
            found_by = ("crash",)
        spent = time.process_time() - begun
        if found_by:
            return True, f"{', '.join(found_by)} in run {seed}, {spent:.2f} s"
        if spent > limit:
            break
    return False, f"SURVIVED {seed} runs"


def warm_up() -> None:
    """Import Splitbrain, but none of the mutated systems, before timing starts."""
    for workload in ("kv", "register"):
        splitbrain.run(splitbrain.Test(system="exactly_once", workload=workload, seed=1))


@click.command()
@click.argument("numbers", nargs=-1, type=click.IntRange(0))
@click.option("--seed", default=1, show_default=True, help="The seed of the sample.")
@click.option("--count", default=100, show_default=True, help="The sample size.")
@click.option("--limit", default=5.0, show_default=True, help="CPU seconds for each mutant.")
def main(numbers: tuple[int, ...], seed: int, count: int, limit: float) -> None:
    """Search for each mutant, and print the rate."""
    warm_up()
    chosen = [(number, mutant) for number, mutant in enumerate(sample(seed, count)) if number in numbers or not numbers]
    total = 0
    for number, mutant in chosen:
        found, description = search(mutant, limit)
        total += found
        click.echo(f"{number:3} {description}: {mutant}")
    click.echo(f"{total} of {len(chosen)} mutants found in {limit:g} CPU seconds each")


if __name__ == "__main__":
    main()
