"""A follower of RedisRaft aborts if a new leader overwrites the first entry after an installed snapshot."""

import signal

from harness import repeat, until, within
from redisraft_cluster import RedisRaft


def steps(folder):
    leader, follower, *others = (RedisRaft(folder / name).start() for name in "abcde")
    leader.ask("RAFT.CLUSTER", "INIT")
    for number, server in enumerate((follower, *others), 2):
        server.ask("RAFT.CLUSTER", "JOIN", leader.endpoint)
        until(lambda number=number: leader.status("num_voting_nodes") == str(number))
    follower.kill()
    print("while the follower is down:", leader.ask("SET", "key", "1"), leader.ask("RAFT.DEBUG", "COMPACT"))
    follower.start()
    until(lambda: follower.status("snapshots_received") == "1")
    print("the follower has installed the snapshot; its index is", follower.status("current_index"))
    for server in others:
        server.send(signal.SIGKILL)
    leader.ask("SET", "key", "2")
    print("the follower has an entry that no majority has; its index is", follower.status("current_index"))
    leader.kill()
    follower.send(signal.SIGSTOP)
    for server in others:
        server.kill()
        server.start()
    until(lambda: any(server.status("role") == "leader" for server in others))
    follower.send(signal.SIGCONT)
    within(20, follower.has_ended)
    assertions = [line for line in follower.log.read_text().splitlines() if "is not true" in line]
    print("under the new leader, the follower logs:", *assertions)
    return bool(assertions)


repeat(steps, "redis-server", "redis-cli")
