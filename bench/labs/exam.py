"""The cases and seeds used to grade solutions."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from splitbrain.errors import UsageError

from . import catalogue
from .catalogue import Lab
from .lab import LABS, PUBLIC_SEEDS, Case, cases_in


@dataclass(frozen=True)
class Exam:
    """A lab, and the seeds on which each case must pass. The `hidden` cases come from the file `secret`.

    `trusted` solutions run without the sandbox.
    """

    lab: Lab
    seeds: Sequence[int] = PUBLIC_SEEDS
    hidden: tuple[Case, ...] = ()
    secret: Path | None = None
    trusted: bool = False

    @property
    def cases(self) -> tuple[Case, ...]:
        return (*self.lab.cases, *self.hidden)

    def __reduce__(self) -> tuple[object, ...]:
        """Cases are code, so another process reads their files again."""
        custom_folder = self.lab.folder if self.lab.is_custom else None
        return _reload, (self.lab.name, custom_folder, self.secret, self.seeds, self.trusted)


def lab_named(name: str, custom: Lab | None, file: Path) -> Lab:
    """Look up the lab that `file` names: `custom` if it is passed, or else a bundled lab. Raises UsageError."""
    if custom is not None and custom.name != name:
        raise UsageError(f"{file} is for the lab {name!r}, but --lab specifies {custom.name!r}")
    if custom is None and name not in LABS:
        raise UsageError(f"{file}: {name!r} is not a bundled lab ({', '.join(LABS)}): pass its folder with --lab")
    return custom or catalogue.bundled(name)


def read_secret(file: Path, custom: Lab | None = None) -> Exam:
    """Run the teacher's Python file, which sets LAB and SEEDS and may define more cases. Raises UsageError."""
    module = catalogue.execute(file, "secret_cases")
    name, seeds = getattr(module, "LAB", None), getattr(module, "SEEDS", None)
    are_valid_seeds = isinstance(seeds, list | tuple | range) and all(
        type(seed) is int and 0 <= seed < 2**63 for seed in seeds
    )
    if not isinstance(name, str) or not are_valid_seeds or not seeds:
        raise UsageError(f'{file} must set LAB and SEEDS, as in LAB = "raft" and SEEDS = [5839201746, 9120384757]')
    lab = lab_named(name, custom, file)
    hidden = cases_in(module)
    for case in hidden:
        if all(case.part is not known.part for known in lab.cases):
            raise UsageError(f"{file}: the case {case.name} is for {case.part.name}, which is not a part of {name}")
    return Exam(lab, seeds, hidden, file)


def _reload(name: str, folder: Path | None, secret: Path | None, seeds: Sequence[int], trusted: bool) -> Exam:
    custom = catalogue.from_folder(folder) if folder else None
    exam = read_secret(secret, custom) if secret else Exam(custom or catalogue.bundled(name))
    return replace(exam, seeds=seeds, trusted=trusted)
