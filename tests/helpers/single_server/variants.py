"""The system of `registers.py`, started in ways that simulated mode must handle."""

import os
import shlex
import sys
from collections.abc import Sequence
from dataclasses import replace

from registers import Registerd, system

from splitbrain import Site

SPIN = """
import mmap, os, time
flag = mmap.mmap(-1, 1)
if not os.fork():
    time.sleep(0.001)
    flag[0] = 1
turns = 0
while not flag[0]: turns += 1
"""
"""A process that waits for another one without a system call."""

STORM = """
import socket, time
time.sleep(3)
listener = socket.create_server(("127.0.0.1", 0))
sender, receiver = socket.create_connection(listener.getsockname()), listener.accept()[0]
while True: receiver.recv(sender.send(bytes(100_000)), socket.MSG_WAITALL)
"""
"""A process that sends without end, and faster than a real machine could."""

MAP = 'import mmap; f = open("index", "w+b"); f.write(bytes(65 << 20)); mmap.mmap(f.fileno(), 8)[0] = 1'
"""A process that writes through memory to a file that is too large for the tracer to watch."""

DEAF = 'import socket, time; listener = socket.create_server(("", 7000)); time.sleep(1000)'
"""A server that listens, and never answers."""


class Scripted(Registerd):
    """Starts the server from a line of shell, in which `{server}` stands for its command."""

    def __init__(self, line: str) -> None:
        self.line = line

    def commands(self, site: Site) -> list[list[str]]:
        return [["sh", "-c", self.line.format(server=shlex.join(super().commands(site)[0]))]]


class Daemon(Registerd):
    def prepare(self, site: Site) -> None:
        (site.directory / "host").write_text(site.name)

    def environment(self, site: Site) -> dict[str, str]:
        return {"HOST": (site.directory / "host").read_text(), "PORT": os.environ["REGISTERS_PORT"]}

    def commands(self, site: Site) -> list[list[str]]:
        python, program, _, _, data = super().commands(site)[0]
        return [["sh", "-c", f"setsid {python} {program} $HOST $PORT {data} &"]]


class Misplaced(Registerd):
    starts_within = 2.0

    def commands(self, site: Site) -> list[list[str]]:
        return super().commands(replace(site, addresses={site.name: "127.0.0.1"}))


class Unprepared(Registerd):
    def prepare(self, site: Site) -> None:
        raise ValueError("no settings")


class Mistaken(Registerd):
    """Starts another program of this folder."""

    def __init__(self, program: str) -> None:
        self.program = program

    def commands(self, site: Site) -> list[list[str]]:
        return [[word.replace("registerd.py", self.program) for word in super().commands(site)[0]]]


class Temporary(Scripted):
    """Its server starts only if it sees the file that `prepare` has left in /tmp."""

    def prepare(self, site: Site) -> None:
        super().prepare(site)
        open("/tmp/registerd.prepared", "x").close()


class Wordy(Registerd):
    def differences(self, sites: Sequence[Site]) -> str:
        return sites[0].options["padding"].upper()


class Dumping(Registerd):
    """Reports its registers as a difference, to show which data is compared."""

    def differences(self, sites: Sequence[Site]) -> str:
        return (sites[0].directory / "registers.json").read_text()


class Sharing(Registerd):
    shares_memory = True


plain = system
daemon = replace(system, database=Daemon())
misplaced = replace(system, database=Misplaced())
unprepared = replace(system, database=Unprepared())
hasty = replace(system, database=Mistaken("hasty.py"))
impatient = replace(system, database=Mistaken("impatient.py"))
wordy = replace(system, database=Wordy(), options={"padding": ("", "x" * 1_000_000)})
dumping = replace(system, database=Dumping())
sharing = replace(system, database=Sharing())
forgetful = replace(system, database=Scripted("rm -f registers.json; exec {server}"))
talkative = replace(system, database=Scripted("echo starting afresh; rm -f registers.json; exec {server}"))
mortal = replace(system, database=Scripted("{server} & sleep 3; echo panic: no index; seq 1000 1200; exit 3"))
deaf = Scripted(f"test -e started && exec {sys.executable} -ISc '{DEAF}'; touch started; exec {{server}}")
stalling = replace(system, database=deaf, fault_model=replace(system.fault_model, liveness="3s"))
temporary = replace(system, database=Temporary("test -e /tmp/registerd.prepared && exec {server}"))
MQ_OPEN = 'import ctypes; raise SystemExit(ctypes.CDLL("librt.so.1").mq_open(b"/a", 0))'
with_message_queue = replace(system, database=Scripted(f"{sys.executable} -ISc '{MQ_OPEN}'"))
brittle = replace(system, database=Scripted("test -e started && exit 3; touch started; exec {server}"))
forgiving = replace(system, database=Scripted("find . -type f -empty -delete; exec {server}"))
"""A power failure may leave the server's file empty. It then starts without its data, and does not crash."""
ailing = replace(system, database=Scripted("test -e up && echo no index && exit 3; touch up; echo fine; exec {server}"))
mapping = replace(system, database=Scripted(f"{sys.executable} -ISc '{MAP}'; exec {{server}}"))
storming = replace(system, database=Scripted(f"{sys.executable} -ISc '{STORM}' & exec {{server}}"))
spinning = replace(system, database=Scripted(f"{sys.executable} -ISc '{SPIN}'; exec {{server}}"))
