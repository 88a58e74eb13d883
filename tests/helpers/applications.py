"""Small applications for the simulator. Workers import this module, so it has nothing of pytest.

A client puts a job into the worker's directory as a file, and the worker moves it to `done/`.
"""

import json
import os
import socket
import sys
import time
from dataclasses import replace
from itertools import count

from splitbrain import Adapter, Calls, Check, ContractError, Group, Repeat, Request, Verdict, Workload, external

WORK = "for job in new/*; do [ -e $job ] && mv $job done && echo finished job ${job#new/}; done"


def calls(test, random):
    numbers = count(101)

    def submit():
        return Request("submit", input=next(numbers))

    return Calls(Repeat(submit), (submit,))


JOBS = Workload("jobs", "submits jobs", calls, ())


class Client:
    def __init__(self, site):
        self.folder = site.servers("worker")[0].directory / "new"

    def invoke(self, op):
        (self.folder / str(op.input)).touch()


class Jobs(Adapter):
    """The worker begins after 15 seconds, and then takes the jobs every two seconds."""

    groups = {"api": Group(1, clients=False), "worker": Group(1, clients=False, hosts=("job-runner",))}
    script = f"sleep 15; while :; do {WORK}; sleep 2; done"

    def prepare(self, site):
        for folder in ("new", "done"):
            (site.directory / folder).mkdir()

    def commands(self, site):
        return [["sh", "-c", self.script] if site.group == "worker" else ["sleep", "infinity"]]

    def connect(self, site):
        return Client(site)

    def checks(self):
        return [Check("all_done", self.all_done, within="40s"), Check("last", self.last)]

    def all_done(self, site):
        left = sorted(os.listdir(Client(site).folder))
        return "\n".join(f"job {job.lstrip('.')} is not done" for job in left)

    def last(self, site):
        """It comes only when the first check has passed."""
        assert not self.all_done(site)


class Steps(Jobs):
    """Each step leaves a line in the log of the adapter."""

    def before_start(self, site):
        running = [each.name for each in site.servers() if (each.directory / "started").exists()]
        sys.stdout.write(f"before {site.group}: {running}\n")

    def commands(self, site):
        return [["sh", "-c", f": > started; {self.script if site.group == 'worker' else 'sleep infinity'}"]]

    def set_up(self, site):
        sys.stdout.write(" ".join(map(socket.gethostbyname, ("api", "worker", "worker1", "job-runner"))))


class FailedStep(Jobs):
    def before_start(self, site):
        raise ContractError("the migration ended with 1")


class Skips(Jobs):
    """Its worker never takes job 103."""

    script = f"while :; do [ -e new/103 ] && mv new/103 new/.103 && echo skips job 103; {WORK}; sleep 2; done"


class Exits(Jobs):
    """Its worker ends after each round, also during the checks."""

    script = f"sleep 6; {WORK}; exit 3"


class Restarts(Exits):
    """Its `api` fails once, and then ends with success."""

    groups = {"api": Group(1, clients=False, restart="on-failure"), "worker": Group(1, clients=False, restart="always")}

    def commands(self, site):
        if site.group == "api":
            return [["sh", "-c", "echo life; [ -e second ] || { : > second; exit 1; }"]]
        return super().commands(site)


class ReturnsFalse(Jobs):
    def checks(self):
        return [Check("all_done", lambda site: False)]


class Slow(Jobs):
    """Its last request takes 20 s, and gets a wrong answer."""

    name = "judge"

    def connect(self, site):
        return self

    def checks(self):
        return []

    def invoke(self, op):
        return time.sleep(20) or "wrong" if op.f == "wait" else None

    def check(self, history, budget):
        is_wrong = any(each.output == "wrong" for each in history.operations)
        return Verdict(self.name, "invalid" if is_wrong else "valid", "the answer to wait was judged")


class Asserts(Jobs):
    """Its client writes an assertion as an SDK does. It is false for job 102."""

    def connect(self, site):
        return self

    def invoke(self, op):
        entry = {"assert_type": "always", "message": "small job", "condition": op.input != 102, "hit": True}
        with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "a") as file:
            print(json.dumps({"antithesis_assert": entry | {"details": {"job": op.input}}}), file=file)


class OnRedis(Adapter):
    groups = {"cache": Group(1, database="redis"), "worker": Group(1, clients=False)}

    def commands(self, site):
        return [["sh", "-c", "redis-cli -h cache set greeting hello; sleep infinity"]]


def application(adapter, workload=JOBS):
    return external(
        "jobs",
        "a queue of jobs",
        adapter,
        workloads=(workload,),
        failover=0,
        defaults={"rate": 5, "clients": 2},
        mode="real",
    )


jobs, steps, failed_step = application(Jobs()), application(Steps()), application(FailedStep())
skips, exits, restarts = application(Skips()), application(Exits()), application(Restarts())
returns_false = application(ReturnsFalse())
waiting = Workload(
    "waits", "a slow last request", lambda *given: replace(calls(*given), final=(Request("wait"),)), (Slow(),)
)
slow = application(Slow(), waiting)
asserts, on_redis = application(Asserts()), application(OnRedis(), "register")
