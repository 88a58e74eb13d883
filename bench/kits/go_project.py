"""The parts that the Go kits share: a project's import paths and build command, and the files of a lab's host."""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

from .go_source import Method, methods_in
from .kit import TEMPLATES, Installation, find_files, render

SHARED_HOST: Final = ("go/process.go", "go/clerk.go", "go/admin.go", "go/facts.go")


@dataclass(frozen=True)
class Lab:
    """A lab's templates. `settings` fill in the declaration, and `values` fill in `main`, whose name is the lab's.

    Attributes:
        sources: Further templates for the package of `main`.
        unwritten: The reason to leave the lab out, such as the result of `GoProject.empty_handlers`.
        notes: A line for each part of the lab that is not tested.
    """

    main: str
    declaration: str
    settings: Mapping[str, object]
    values: Mapping[str, str] = field(default_factory=dict)
    sources: Sequence[str] = ()
    unwritten: str = ""
    notes: Sequence[str] = ()

    @property
    def name(self) -> str:
        return Path(self.main).stem


@dataclass(frozen=True)
class GoProject:
    """A lab solution in the directory `project`. Its packages are in `root`, a relative path such as `src`."""

    project: Path
    root: Path

    @classmethod
    def find(cls, project: Path, lab_packages: Sequence[str]) -> GoProject | None:
        """Choose the folder with the most written labs. Raises UsageError if several are equally likely."""
        packages = {file.parent for file in find_files(project, "*.go") if file.parent.name in lab_packages}
        roots = [package.parent for package in packages]
        if not roots:
            return None
        written = [package.parent for package in packages if cls(project, package.parent)._is_written(package.name)]
        ranks = {root: (written.count(root), roots.count(root), -len(root.parts)) for root in roots}
        best = sorted(root for root, rank in ranks.items() if rank == max(ranks.values()))
        if len(best) > 1:
            choices = ", ".join(str(project / root) for root in best)
            raise UsageError(f"{project.absolute()} has several solutions: pass one of {choices}")
        return cls(project, best[0])

    def source(self, package: str) -> str:
        """Return the text of a package's files without line comments, or "" if it is missing."""
        return re.sub(r"(?m)^\s*//.*", "", self._text(package))

    def methods(self, package: str, receiver: str) -> dict[str, Method]:
        """Return the methods of a type, by name."""
        return {each.name: each for each in methods_in(self._text(package)) if each.receiver == receiver}

    def empty_handlers(self, package: str) -> str:
        """Return a reason for `Lab.unwritten` if all RPC handlers of the package are stubs, or else "".

        One written handler suffices, because some solutions replace those of the handout with their own.
        """
        handlers = [method for method in methods_in(self._text(package)) if method.is_handler]
        is_skeleton = handlers and all(handler.is_stub for handler in handlers)
        return f"the RPC handlers in {(self.root / package).as_posix()} are still empty" if is_skeleton else ""

    def empty_method(self, package: str, receiver: str, name: str) -> str:
        """Return a reason for `Lab.unwritten` if the method is a stub, or else ""."""
        method = self.methods(package, receiver).get(name)
        return f"{name} in {(self.root / package).as_posix()} is not written yet" if method and method.is_stub else ""

    def import_prefix(self, package: str, dependency: str) -> str | None:
        """Return the text before `dependency` in the package's import of it: "6.5840/", "../" or "". Else None."""
        imported = re.search(rf'(?m)^\s*(?:import[ (]+)?(?:[\w.]+ +)?"(\S*/)?{dependency}"', self.source(package))
        return (imported[1] or "") if imported else None

    def installation(
        self,
        prefix: str,
        labs: Sequence[Lab],
        host: Sequence[str],
        additions: Mapping[str, str] = {},
        *,
        labs_with_roles: Sequence[str] = (),
        partitions_reject: bool,
        **values: str,
    ) -> Installation:
        """Render a kit. Each lab gets its own program, so that an unfinished lab cannot break another's build.

        `host` lists the kit's templates for the package `host`. `additions` has those for the course's packages, by
        their destination. Raises UsageError if all labs are unwritten.
        """
        written = [lab for lab in labs if not lab.unwritten]
        if not written:
            raise UsageError(f"{self.project.absolute()} has no lab to test yet: {labs[0].unwritten}")
        # A relative import starts at the importing package, and ours are one level deeper than the course's.
        values["root"] = "../../" if prefix == "../" else prefix
        sources = {f"splitbrain/host/{Path(template).name}": template for template in (*SHARED_HOST, *host)}
        files = {self.root / path: render(template, **values) for path, template in {**sources, **additions}.items()}
        build = self._build_command(prefix)
        files[Path("splitbrain_go.py")] = _render_python(
            "go/settings.py",
            {"labs_with_roles": labs_with_roles, "partitions_reject": partitions_reject, "build": build},
        )
        commands = []
        declarations = {}
        for lab in written:
            program = {"main.go": lab.main} | {Path(template).name: template for template in lab.sources}
            for name, template in program.items():
                files[self.root / "splitbrain" / lab.name / name] = render(template, **values, **lab.values)
            declaration = Path(f"splitbrain_{lab.name}.py")
            declarations[declaration] = _render_python(lab.declaration, lab.settings)
            commands += [build.replace("{lab}", lab.name), f"splitbrain run {declaration} --until-failure"]
        notes = [note for lab in written for note in lab.notes]
        notes += [f"splitbrain_{lab.name}.py: {lab.unwritten}" for lab in labs if lab.unwritten]
        return Installation(files | declarations, commands, notes, editable=list(declarations))

    def _is_written(self, package: str) -> bool:
        """COS 418 has a folder per assignment. The first Raft has only elections, and later folders are skeletons."""
        return not (self.empty_handlers(package) or self.empty_method(package, "Raft", "Start"))

    def _text(self, package: str) -> str:
        files = sorted((self.project / self.root / package).glob("*.go"))
        return "\n".join(file.read_text("utf-8", errors="replace") for file in files)

    def _build_command(self, prefix: str) -> str:
        """Return the shell command that, in the project's directory, compiles the host of `{lab}`."""
        to_project = "../" * len(self.root.parts)
        command = f"{self._environment(prefix)}go build -o {to_project}splitbrain_{{lab}}.bin ./splitbrain/{{lab}}"
        return f"(cd {shlex.quote(self.root.as_posix())} && {command})" if self.root.parts else command

    def _environment(self, prefix: str) -> str:
        """The imports decide between a module and GOPATH, because some projects have a go.mod that they do not use."""
        root = (self.project / self.root).resolve()
        if prefix == "../":
            return "GO111MODULE=off "
        if not prefix and root.name != "src":
            raise UsageError(f"{root}: the imports need GOPATH, so Go expects these packages in a folder named src")
        if not prefix:
            return 'GO111MODULE=off GOPATH="${PWD%/*}" '
        is_module = any((folder / "go.mod").exists() for folder in (root, *root.parents))
        return "" if is_module else "GO111MODULE=off "


def _render_python(template: str, literals: Mapping[str, object]) -> str:
    """Replace each quoted placeholder with a literal. The quotes keep the template valid Python."""
    text = (TEMPLATES / template).read_text("utf-8")
    return re.sub(r'"@@(\w+)@@"', lambda placeholder: repr(literals[placeholder[1]]), text)
