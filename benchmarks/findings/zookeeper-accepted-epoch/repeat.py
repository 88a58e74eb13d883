"""After one failed fsync of `acceptedEpoch.tmp`, a ZooKeeper server leads, and then cannot start again.

With `--control`, the fsync succeeds, and the server starts again. `CLASSPATH` selects another ZooKeeper than Debian's.
"""

import signal
import sys

from harness import repeat, until
from zookeeper_cluster import ZooKeeper


class Member(ZooKeeper):
    def start_election(self, *wrapper):
        self.log.write_text("")
        self.start(*wrapper)
        until(lambda: all(line in self.log.read_text() for line in ("New election", "is accepting connections")))

    def restart(self):
        """Returns the server's mode, or the reason for its exit."""
        self.kill()
        self.log.write_text("")
        self.start()
        until(lambda: self.has_ended() or self.mode())
        if not self.has_ended():
            return until(self.mode)
        reason = self.log.read_text().rpartition("Caused by: ")[2].partition("\n")[0]
        return f"exit code {self.process.returncode}, {reason}"


def steps(folder):
    n1, n2, n3 = Member.cluster(folder)
    n3.start()  # The first start creates the epoch files. The next write of `acceptedEpoch` follows an election.
    until((n3.data / "acceptedEpoch").exists)
    n3.kill()

    for follower in (n1, n2):  # They are paused until n3 is up, so all three vote, and the highest id wins.
        follower.start_election()
        follower.send(signal.SIGSTOP)
    trace, file = folder / "fsync.trace", n3.data / "acceptedEpoch.tmp"
    error = [] if "--control" in sys.argv else ["--inject=fsync:error=EIO:when=1"]
    n3.start_election("strace", "-f", "--seccomp-bpf", "-o", trace, "-P", file, "--trace=fsync", *error)
    for follower in (n1, n2):
        follower.send(signal.SIGCONT)
    until(lambda: n1.mode() and n2.mode())
    mode = until(n3.mode)
    print("failed fsyncs on n3:", trace.read_text().count("INJECTED"))
    epochs = (f"{name} {(n3.data / name).read_text()}" for name in ("acceptedEpoch", "currentEpoch"))
    print(f"n3 is the {mode}, with", " and ".join(epochs))

    outcomes = []
    for number in (1, 2):
        outcomes.append(n3.restart())
        print(f"restart {number}, without errors:", outcomes[-1])
    return all("is less than the current epoch" in outcome for outcome in outcomes)


repeat(steps, "java", "strace")
