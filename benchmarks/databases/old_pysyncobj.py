"""The `pysyncobj` system, using the library version that is installed in another Python environment."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from splitbrain import Site
from splitbrain.systems.external import pysyncobj
from splitbrain.systems.external.pysyncobj.server import PySyncObj

PROGRAM = Path(pysyncobj.__file__).resolve().with_name("program.py")


class OtherPython(PySyncObj):
    programs = ("python3",)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        [command] = super().commands(site)
        _module, *arguments = command[command.index("-m") + 1 :]
        return [[site.binary("python3"), str(PROGRAM), *arguments]]

    def environment(self, site: Site) -> Mapping[str, str]:
        return {}


system = replace(pysyncobj.system, database=OtherPython())
