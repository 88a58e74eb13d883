"""Declares three servers of mortal_server.c. Clients use n1, and the adapter tells n3 which phase the run is in."""

import subprocess
from contextlib import suppress
from signal import SIGUSR1

from splitbrain import Adapter, Check, Group, Program, Tolerance, external

OPERATIONS = 10


def ask(site, request):
    with site.connect() as connection:
        connection.sendall(request.encode())
        return connection.recv(100).decode()


def announce(phase, site):
    with suppress(OSError):
        ask(site.servers()[-1], phase)


class Client:
    def __init__(self, site):
        self.site = site.servers()[0]

    def invoke(self, op):
        announce("final-read" if op.operation >= OPERATIONS and op.f == "read" else "request", self.site)
        if op.f == "write":
            ask(self.site, f"write {op.key} {op.input}")
            return None
        value = ask(self.site, f"read {op.key}")
        return None if value == "none" else int(value)


class Servers(Adapter):
    ports = (7000,)

    def __init__(self, program, phase, ending, restart, is_wrapped):
        self.programs = {"server": Program("compile it", places=(program,), version=(), on_path=False)}
        self.groups = {"n": Group(3, stop_signal=SIGUSR1, restart=restart)}
        self.phase, self.ending, self.is_wrapped = phase, ending, is_wrapped

    def command(self, site, phase):
        return [site.binary("server"), site.address, phase, self.ending, str(int(site.joins))]

    def prepare(self, site):
        if self.phase == "helper" and site.name == "n3":
            subprocess.run(self.command(site, "start"), cwd=site.directory, check=False)

    def commands(self, site):
        wrapper = ["sh", "-c", '"$@"; exit $?', "sh"] if self.is_wrapped else []
        return [[*wrapper, *self.command(site, self.phase if site.name == "n3" else "never")]]

    def connect(self, site):
        return Client(site)

    def remove_member(self, site, member):
        announce("leave", member)

    def add_member(self, site, member):
        pass

    def differences(self, sites):
        ask(sites[-1], "differences")
        return ""


def check(site):
    announce("check", site)


class CheckedServers(Servers):
    def checks(self):
        return [Check("check", check)]


def declare(program, phase, ending, *, restart="no", is_wrapped=False):
    adapter = CheckedServers if phase == "check" else Servers
    return external(
        "mortal",
        "servers that end in one phase of a run",
        adapter(program, phase, ending, restart, is_wrapped),
        workloads=("read_write",),
        tolerance=Tolerance(kill=1, members=1),
        # Without liveness probes, the comparison of replicas is the last step of a run.
        liveness=None if phase.endswith(("differences", "close")) else "3s",
        failover=0,
        mode="simulated",
        defaults={"operations": OPERATIONS, "rate": 10, "clients": 1, "keys": 1},
    )
