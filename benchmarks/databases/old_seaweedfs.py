"""The system `s3` for SeaweedFS 4.09, in which `weed filer -s3` panics. Here the filer is a process of its own."""

from collections.abc import Sequence
from dataclasses import replace

from splitbrain import Site
from splitbrain.systems.external import s3
from splitbrain.systems.external.s3.server import FILER_PORT, SeaweedFS


class SeparateFiler(SeaweedFS):
    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        [command] = super().commands(site)
        if "-s3" not in command:
            return [command]
        filer = [word for word in command if not word.startswith("-s3")]
        flags = [f"-{word.removeprefix('-s3.')}" for word in command if word.startswith("-s3.")]
        return [filer, [site.binary("weed"), "-logtostderr=true", "s3", f"-filer={site.address}:{FILER_PORT}", *flags]]


system = replace(s3.system, database=SeparateFiler())
