"""One InfluxDB 1, whose default settings sync each write. Each element of the set is a point in a series of its own.

splitbrain run benchmarks/databases/servers/influxdb.py --until-failure
"""

import http.client
import json
from contextlib import closing
from typing import Any
from urllib.parse import urlencode

from splitbrain import Adapter, Invocation, Site, Tolerance, Unknown, Value, external


def post(site: Site, path: str, body: str = "", **parameters: str) -> Any:
    with closing(http.client.HTTPConnection(site.address, site.port, timeout=site.timeout)) as link:
        link.request("POST", f"/{path}?{urlencode({'db': 'test', **parameters})}", body)
        response = link.getresponse()
        text = response.read().decode()
    if response.status >= 300 or '"error"' in text:
        raise Unknown(text.strip())
    return json.loads(text or "null")


class Client:
    def __init__(self, site: Site) -> None:
        self.site = site

    def invoke(self, op: Invocation) -> Value:
        if op.f == "add":
            return post(self.site, "write", f"elements,n={op.input} value={op.input}i {op.input}", precision="ms")
        [result] = post(self.site, "query", q="SELECT value FROM elements")["results"]
        return tuple(value for series in result.get("series", ()) for _, value in series["values"])

    def close(self) -> None:
        """Each request has its own connection, so nothing is open."""


class InfluxDB(Adapter):
    programs = ("influxd",)
    ports = (8086, 8088)
    unknown = (http.client.HTTPException,)

    def prepare(self, site: Site) -> None:
        (site.directory / "influxdb.conf").write_text(f"""
            reporting-disabled = true
            bind-address = "{site.address}:8088"
            [meta]
            dir = "meta"
            [data]
            dir = "data"
            wal-dir = "wal"
            [monitor]
            store-enabled = false
            [http]
            bind-address = "{site.endpoint}"
        """)

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("influxd"), "run", "-config", "influxdb.conf"]]

    def set_up(self, site: Site) -> None:
        post(site, "query", q="CREATE DATABASE test")

    def connect(self, site: Site) -> Client:
        return Client(site)


TOLERANCE = Tolerance(kill=1, pause=1, power=1, disk_errors=True, clock_jumps=None, expiry=False)
system = external("influxdb", "one InfluxDB", InfluxDB(), workloads=("set",), servers=1, tolerance=TOLERANCE)
