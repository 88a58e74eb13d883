"""Declares server.py behind a shell that dies of SIGSEGV one second after its stop signal."""

from servers import Plain, declare


class Stopping(Plain):
    programs = ("sh",)

    def commands(self, site):
        script = "trap 'sleep 1; kill -SEGV $$' TERM; \"$@\" & wait"
        return [[site.binary("sh"), "-c", script, "sh", *super().commands(site)[0]]]


system = declare("stopping", Stopping(), "read_write")
