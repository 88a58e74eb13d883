"""RedisRaft, a module that replicates Redis with Raft: https://github.com/RedisLabs/redisraft.

It needs Redis 7.2, and the module, which you build from its source:

    splitbrain run benchmarks/databases/servers/redisraft.py --binary redisraft.so=PATH

Each option is a setting of the module. With `-o log-max-file-size=2000`, a server takes a snapshot every few writes.
`-o quorum-reads=no` allows stale reads, and `-o log-fsync=no` loses writes under `--faults power`.
"""

from contextlib import closing
from typing import Any

import redis
from redis.exceptions import ClusterDownError, MovedError

from splitbrain import Adapter, Invocation, Refused, Site, Value, external

COMPARE_AND_SET = """
    if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end
    redis.call('SET', KEYS[1], ARGV[2])
    return 1
"""


class Client:
    """Connects to its own server first, and then follows redirects to the leader."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.connect(site.address)

    def connect(self, address: str) -> None:
        self.answered_by = address
        self.link: Any = redis.Connection(  # type: ignore[no-untyped-call]
            host=address, port=self.site.port, socket_timeout=self.site.timeout, protocol=2, driver_info=None
        )
        self.link.connect()

    def close(self) -> None:
        self.link.disconnect()

    def invoke(self, op: Invocation) -> Value:
        match op.f, op.input:
            case "read", _ if op.key is None:
                return tuple(int(element) for element in self.call("LRANGE", "set", 0, -1))
            case "read", _:
                found = self.call("GET", op.key)
                return None if found is None else int(found)
            case "cas", (old, new):
                return bool(self.call("EVAL", COMPARE_AND_SET, 1, op.key, "" if old is None else old, new))
            case "write", value:
                self.call("SET", op.key, value)
            case "add", element:
                self.call("RPUSH", "set", element)
        return None

    def call(self, *words: object) -> Any:
        for _ in range(2):
            try:
                self.link.send_command(*words)
                return self.link.read_response()
            except MovedError as moved:  # The server has done nothing, so it is safe to ask the leader.
                self.close()
                self.connect(moved.host)
            except redis.ResponseError as error:
                if str(error).startswith(("NOCLUSTER", "NOTLEADER")):  # RedisRaft's src/common.c has all rejections.
                    raise Refused(str(error)) from error
                raise
        raise Refused("the leader has moved again")


def request(site: Site, *words: object) -> Any:
    with closing(Client(site)) as client:
        return client.call(*words)


def status(site: Site) -> dict[str, str]:
    """The fields of `INFO raft`, such as `raft_state`."""
    lines = request(site, "INFO", "raft").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def join(site: Site) -> None:
    if status(site)["raft_state"] == "uninitialized":
        request(site, "RAFT.CLUSTER", "JOIN", *(other.endpoint for other in site.others))


class RedisRaft(Adapter):
    programs = ("redis-server", "redisraft.so")
    ports = (6379,)
    refused = (ClusterDownError, redis.BusyLoadingError)
    unknown = (redis.RedisError,)
    failover = "3s"

    def commands(self, site: Site) -> list[list[str]]:
        command = [site.binary("redis-server"), "--bind", site.address, "--protected-mode", "no"]
        command += ["--loadmodule", site.binary("redisraft.so"), "--raft.addr", site.endpoint]
        for name, value in site.options.items():
            command += [f"--raft.{name}", value]
        return [command]

    def set_up(self, site: Site) -> None:
        if status(site)["raft_state"] == "uninitialized":
            request(site, "RAFT.CLUSTER", "INIT")
        for other in site.others:
            join(other)
        servers = site.servers()
        if any(status(each)["raft_num_voting_nodes"] != str(len(servers)) for each in servers):
            raise Refused("some servers do not vote yet")

    def connect(self, site: Site) -> Client:
        return Client(site)

    def ready(self, site: Site) -> bool:
        if site.joins:
            join(site)
            return status(site)["raft_is_voting"] == "yes"
        return status(site)["raft_state"] != "loading"

    def role(self, site: Site) -> str:
        fields = status(site)
        return fields["raft_role"] if fields["raft_state"] == "up" else fields["raft_state"]

    def remove_member(self, site: Site, member: Site) -> None:
        for line in status(site).values():
            if f",addr={member.address}," in line:  # id=7,state=connected,voting=yes,addr=198.18.0.2,…
                request(site, "RAFT.NODE", "REMOVE", line.split(",")[0].removeprefix("id="))

    def add_member(self, site: Site, member: Site) -> None:
        """The new server itself asks to be added, in `ready`."""


system = external(
    "redisraft",
    "Redis with the module RedisRaft",
    RedisRaft(),
    workloads=("register", "set"),
    options={
        "quorum-reads": ("yes", "no"),
        "log-fsync": ("yes", "no"),
        "follower-proxy": ("no", "yes"),
        "log-max-file-size": ("128000000", "2000", "200"),
    },
    liveness="10s",
)
