"""A kill during a start leaves a pg_auto_failover monitor with an empty `pg_autoctl.cfg`, and it cannot start again.

With `--control`, the kill comes just after the write to that file, and the monitor starts again.
"""

import atexit
import ctypes
import os
import pwd
import re
import signal
import subprocess
import sys
from contextlib import suppress

from harness import HOST, Server, free_port, repeat, until

os.environ["PATH"] = "/usr/lib/postgresql/15/bin:/usr/bin:/bin"
PR_SET_CHILD_SUBREAPER = 36
PORT = free_port()
RUN = ("run",)
# Without `--listen`, the monitor listens on all interfaces. Without `--hostname`, it may probe an outside address.
ADDRESS = ("--listen", HOST, "--hostname", HOST, "--pgport", PORT)
CREATE = ("create", "monitor", *ADDRESS, "--auth", "trust", "--no-ssl", "--run")


def reap_orphans():
    """Waits for all remaining processes, because pg_autoctl mistakes a zombie for a running service."""
    with suppress(ChildProcessError):
        while True:
            os.wait()


class Monitor(Server):
    def __init__(self, folder, *arguments):
        user = pwd.getpwuid(os.getuid()).pw_name
        directories = ("HOME", "XDG_RUNTIME_DIR", "PGHOST", "PG_REGRESS_SOCK_DIR")
        variables = (f"PATH={os.environ['PATH']}", f"USER={user}", *(f"{name}={folder}" for name in directories))
        super().__init__(folder, "env", "-i", *variables, "pg_autoctl", *arguments, "--pgdata", folder / "data")
        self.log.write_text("")

    def formations(self):
        """Returns the names of the monitor's formations, or "" while it does not respond."""
        uri = f"postgres://autoctl_node@{HOST}:{PORT}/pg_auto_failover?hostaddr={HOST}"
        command = ["psql", "-XAtw", uri, "-c", "SELECT formationid FROM pgautofailover.formation"]
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()

    def try_start(self):
        """Starts and stops the monitor. Returns the result of a query, or the reason for its exit."""
        self.start()
        until(lambda: self.has_ended() or "Contacting the monitor to LISTEN" in self.log.read_text())
        if self.has_ended():
            error = re.search(r"(?:ERROR|FATAL) (.*)", self.log.read_text())[1]
            return f"exit code {self.process.returncode}, " + re.sub(r'"/.*/', '"', error)
        formation = until(self.formations)
        self.process.send_signal(signal.SIGTERM)  # A clean stop releases the shared memory and the semaphores.
        until(self.has_ended)
        reap_orphans()
        return f"running, with the formation {formation!r}"


def steps(folder):
    home, trace = folder.resolve() / "monitor", folder / "write.trace"
    print("first start:", outcome := Monitor(home, *CREATE).try_start())
    if not outcome.startswith("running"):
        raise RuntimeError("the monitor has not started")
    (config,) = home.glob(".config/**/pg_autoctl.cfg")
    print(f"{config.name} has {config.stat().st_size} bytes")

    # A child process writes the file. strace suspends it there, so that the script can kill the whole service.
    delay = "delay_exit" if "--control" in sys.argv else "delay_enter"
    monitor = Monitor(home, *RUN)
    monitor.start("strace", "-f", "-o", trace, "-P", config, "--trace=write", f"--inject=write:{delay}=60s")
    until(lambda: ("DELAYED" if "--control" in sys.argv else "write(") in trace.read_text())
    monitor.kill()
    reap_orphans()
    semaphore = next(home.glob("pg_autoctl/**/pg_autoctl.pid")).read_text().splitlines()[4]
    atexit.register(subprocess.run, ["ipcrm", "-s", semaphore], capture_output=True)  # The kill has leaked it.
    print(f"after a kill during `pg_autoctl run`, {config.name} has {config.stat().st_size} bytes")

    outcomes = []
    for name, arguments in (("run", RUN), ("create monitor --run", CREATE)):
        outcomes.append(Monitor(home, *arguments).try_start())
        print(f"restart with `{name}`:", outcomes[-1])
    if not config.stat().st_size:
        config.unlink()
        print("`create monitor --run` after deleting the file:", Monitor(home, *CREATE).try_start())
    return all("Failed to find section pg_autoctl" in outcome for outcome in outcomes)


if os.getuid() == 0:  # PostgreSQL refuses to run as root.
    nobody = pwd.getpwnam("nobody")
    os.setgroups([])
    os.setgid(nobody.pw_gid)
    os.setuid(nobody.pw_uid)
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
repeat(steps, "pg_autoctl", "pg_ctl", "psql", "strace")
