"""Declares the stores of styled_server.py: once with the least that passes the warm-up, and once completely."""

import re
import sys
from dataclasses import replace
from functools import partial
from typing import Any

from styled_server import PORT

from splitbrain import Command, Http, Lines, Process, Redis, Site, System, Unknown, store

REQUESTS = {"write": "PUT /{key}/{value}", "read": "GET /{key}", "keep_alive": False}
CLI = (
    "bash -c 'exec 3<>/dev/tcp/{address}/{port} || exit 2; echo $0 >&3; read -r code text <&3 || exit 2; "
    """echo "$text"; exit $code'"""
)
RELAY = (
    "bash -c 'while read -r request; do "
    """exec 3<>/dev/tcp/{address}/{port} && echo $request >&3 && read -r text <&3 || text=ERR; echo "=> $text"; done'"""
)
http, redis, lines = (partial(client, **REQUESTS) for client in (Http, Redis, Lines))
command = partial(Command, write=CLI + " /{key}/{value}", read=CLI + " /{key}")


class WordsClient:
    def __init__(self, site: Site) -> None:
        self.site = site

    def write(self, key: str, value: str) -> None:
        self.send(f"/{key}/{value}", "OK")

    def read(self, key: str) -> str | None:
        response = self.send(f"/{key}", "VALUE", "404")
        return None if response.startswith("404") else response.removeprefix("VALUE").strip()

    def send(self, request: str, *prefixes: str) -> str:
        with self.site.connect() as link:
            link.sendall(request.encode())
            response = link.recv(1000).decode()
        if not response.startswith(prefixes):
            raise Unknown(response)
        return response


# The minimal client, and the arguments that complete it
CLIENTS: dict[str, tuple[Any, dict[str, Any]]] = {
    "plain": (http(), {"ok": "", "missing": (404, ""), "value": "{value}"}),
    "consul": (http(), {"missing": (404, ""), "value": "{value}"}),
    "couchdb": (http(value="v"), {"missing": (404, re.compile('"v":""'))}),
    "etcd-v2": (
        http(value="node.value", missing="not found"),
        {"ok": (200, 201), "missing": (404, re.compile('"value":""'))},
    ),
    "numeric-ok": (http(value="v"), {"ok": '"ok": 1', "missing": (404, '{"ok":1,"v":""}'), "unknown": '"ok": 0'}),
    "success-flag": (http(value="v", ok="success", missing='"v": ""'), {"unknown": '"success": false'}),
    "go-errors": (
        http(missing="not found"),
        {"ok": ("created {key}", "updated {key}"), "missing": (500, ""), "value": "{value}"},
    ),
    "redis": (redis(), {"missing": ("(nil)", ""), "value": "{value}"}),
    "redis-status": (redis(), {"ok": "DONE", "missing": ("(nil)", ""), "value": "{value}"}),
    "memcached": (
        lines(
            ok="STORED",
            value=re.compile(r"\n(\S*)\r\nEND"),
            missing=re.compile("^END"),
            until=re.compile(r"(END|STORED|busy)\r\n"),
        ),
        {"missing": re.compile(r"^END|^VALUE \w+ 0 0\r")},
    ),
    "words": (lines(value="VALUE {value}", missing="404"), {"missing": ("404 key not found", re.compile("^VALUE$"))}),
    "constants": (
        lines(ok="SUCCESS", value="SUCCESS {value}", missing="NOT_FOUND"),
        {"ok": "PUT_SUCCESS {key}", "missing": ("KEY_NOT_FOUND", re.compile("^GET_SUCCESS$"))},
    ),
    "redis-cli": (command(missing=""), {"ok": "OK", "value": "{value}"}),
    "kvctl": (
        command(missing="not found"),
        {"ok": "Wrote {key}", "missing": ("key {key} not found", ""), "value": "{value}"},
    ),
    "words/process": (
        Process(
            command=RELAY, marker="=>", write="/{key}/{value}", read="/{key}", value="VALUE {value}", missing="404"
        ),
        {"ok": "OK", "missing": ("404 key not found", re.compile("^VALUE$"))},
    ),
    "words/class": (WordsClient, {}),
    "sharded": (http(), {"missing": ("key not found", ""), "value": "{value}"}),
    "sharded/phrase": (http(missing="not found"), {"missing": (404, ""), "unknown": "shard", "value": "{value}"}),
    "envelope": (
        http(ok='"success": true'),
        {"missing": (404, ""), "unknown": ("no quorum", "page not found"), "value": "{value}"},
    ),
    "queue": (
        http(missing="such key"),
        {"ok": "stored", "missing": (500, "no such key", ""), "unknown": "no leader", "value": "{value}"},
    ),
    "exit-codes": (command(missing="such key"), {"ok": "stored", "missing": ("no such key", ""), "value": "{value}"}),
    "upsert": (http(), {"ok": re.compile("created"), "missing": (404, ""), "value": "{value}"}),
}


def declared(name: str, behavior: str, seed: int, *, is_complete: bool = False, **arguments: Any) -> System:
    client, completion = CLIENTS[name]
    if changes := (completion if is_complete else {}) | arguments:
        client = replace(client, **changes)
    server = f"{sys.executable} -S styled_server.py {{address}} {name.partition('/')[0]} {behavior} {seed}"
    return store(server, port=PORT, servers=1, client=client, failover=0)
