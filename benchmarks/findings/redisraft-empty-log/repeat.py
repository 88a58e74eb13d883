"""After a kill at the beginning of a compaction, a server of RedisRaft has forgotten its cluster and its data."""

from harness import killed_before, repeat, until
from redisraft_cluster import RedisRaft


def steps(folder):
    server = RedisRaft(folder / "data")
    server.start(*killed_before("write,writev", server.folder / "redisraft.db.1"))
    server.ask("RAFT.CLUSTER", "INIT")
    print("SET:", until(lambda: server.ask("SET", "key", "value") == "OK"))
    print("compaction:", server.ask("RAFT.DEBUG", "COMPACT"))
    server.kill()
    print("GET after the restart:", answer := server.start().ask("GET", "key"))
    return answer.startswith("NOCLUSTER")


repeat(steps, "redis-server", "redis-cli", "strace")
