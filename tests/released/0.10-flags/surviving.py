"""Declares server.py behind a shell that logs a report, and ignores its stop signal for longer than its `grace`."""

from servers import Plain, declare


class Surviving(Plain):
    programs = ("sh",)
    grace = "500ms"

    def commands(self, site):
        script = "echo 'server.c:1:1: runtime error: division by zero'; trap 'sleep 3' TERM; \"$@\" & wait"
        return [[site.binary("sh"), "-c", script, "sh", *super().commands(site)[0]]]


system = declare("surviving", Surviving(), "read_write")
