"""Real servers as declared stores: `splitbrain run tests/helpers/declared_stores.py:etcd`. All of them are correct."""

import json
import re
from base64 import b64decode, b64encode
from typing import Any

from redis import Connection

from splitbrain import Command, Group, Http, Lines, Redis, Site, Tolerance, store


def encoded(**texts: str) -> dict[str, str]:
    return {name: b64encode(text.encode()).decode() for name, text in texts.items()}


def put_if(op: Any, **comparison: object) -> str:
    put = {"requestPut": encoded(key=op.key, value=op.value)}
    return "POST /v3/kv/txn " + json.dumps({"compare": [encoded(key=op.key) | comparison], "success": [put]})


ETCD_CLIENT = Http(
    write=lambda op: "POST /v3/kv/put " + json.dumps(encoded(key=op.key, value=op.value)),
    read=lambda op: "POST /v3/kv/range " + json.dumps(encoded(key=op.key)),
    cas=lambda op: put_if(op, target="VALUE", **encoded(value=op.expected)),
    create=lambda op: put_if(op, target="CREATE", create_revision=0),
    value=lambda response: b64decode(response.json()["kvs"][0]["value"]),
    missing=lambda response: response.status == 200 and "kvs" not in response.json(),
    mismatch=lambda response: response.status == 200 and "succeeded" not in response.json(),
    status="POST /v3/maintenance/status {}",
    leader=lambda response: response.json()["leader"] == response.json()["header"]["member_id"],
)
etcd = store(
    """etcd --name {name} --data-dir data --initial-cluster {cluster}
    --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380
    --listen-client-urls http://{endpoint} --advertise-client-urls http://{endpoint}""",
    port=2379,
    peer="{name}=http://{address}:2380",
    client=ETCD_CLIENT,
)

memcached = store(
    "memcached --listen {address} --port {port} --udp-port 0 --threads 2 --user root",
    port=11211,
    servers=1,
    durable=False,
    client=Lines(
        write=lambda op: f"set {op.key} 0 0 {len(op.value)}\r\n{op.value}",
        read="get {key}",
        newline="\r\n",
        until=re.compile(r"(STORED|END|ERROR.*)\r\n"),
        ok="STORED",
        value=re.compile(r"\n(\S+)\r\nEND"),
        missing=re.compile("^END"),
    ),
)

SWAP = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
REDIS_CLIENT = Redis(append="APPEND {key} {value}", cas=f'EVAL "{SWAP}" 1 {{key}} {{expected}} {{value}}', mismatch="0")
INLINE_CLIENT = Lines(
    write="SET {key} {value}",
    read="""EVAL "return redis.status_reply(redis.call('GET', KEYS[1]) or 'none')" 1 {key}""",
    value="+{value}",
    missing="+none",
)
"""Redis also accepts commands as lines, and a status reply is one line."""
CLI_CLIENT = Command(
    write="redis-cli -e -h {address} -p {port} set {key} {value}",
    read="redis-cli -e -h {address} -p {port} get {key}",
    missing="",
)


class DriverClient:
    def __init__(self, site: Site) -> None:
        self.link = Connection(site.address, site.port, socket_timeout=site.timeout)
        self.link.connect()

    def read(self, key: str) -> object:
        self.link.send_command("GET", key)
        return self.link.read_response()

    def write(self, key: str, value: str) -> None:
        self.link.send_command("SET", key, value)
        self.link.read_response()

    def close(self) -> None:
        self.link.disconnect()


SERVER = "redis-server redis.conf"
REDIS: dict[str, Any] = {
    "port": 6379,
    "files": {"redis.conf": "bind {address}\nport {port}\nprotected-mode no\nappendonly yes\nappendfsync always\n"},
    "tolerance": Tolerance(kill=1, pause=1),
    "failover": 0,
}
redis = store(SERVER, client=REDIS_CLIENT, servers=1, **REDIS)
redis_lines = store(SERVER, client=INLINE_CLIENT, servers=1, **REDIS)
redis_cli = store(SERVER, client=CLI_CLIENT, servers=1, **REDIS)
redis_driver = store(SERVER, client=DriverClient, servers=1, **REDIS)
redis_replicas = store(
    {"primary": SERVER, "replica": SERVER + " --replicaof {primary}"},
    groups={"primary": Group(1), "replica": Group(2)},
    peer="{address} {port}",
    client=Redis(read="GETEX {key}", append="APPEND {key} {value}"),  # Replicas reject GETEX, as they do writes.
    **REDIS,
)
