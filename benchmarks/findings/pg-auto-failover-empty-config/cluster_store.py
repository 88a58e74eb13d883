"""pg_auto_failover with a monitor and two data nodes, as a declared store.

It needs Debian's postgresql-15-auto-failover, and psycopg. Run it only in simulated mode: it trusts all clients.
"""

import psycopg

from splitbrain import Group, Refused, store

OPTIONS = "--pgdata {directory}/data --pgport 5432 --listen {address} --hostname {address} --auth trust --no-ssl --run"
MONITOR = "postgres://autoctl_node@{monitor}/pg_auto_failover"


class Client:
    def __init__(self, site):
        self.link = psycopg.connect(host=site.address, user="nobody", dbname="postgres", autocommit=True)

    def query(self, statement, *arguments):
        if self.link.execute("SHOW transaction_read_only").fetchone()[0] == "on":
            raise Refused("it is a standby")
        return self.link.execute(statement, arguments)

    def write(self, key, value):
        self.query("INSERT INTO kv VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = excluded.v", key, value)

    def read(self, key):
        return (self.query("SELECT v FROM kv WHERE k = %s", key).fetchone() or [None])[0]


system = store(
    {
        "monitor": f"pg_autoctl create monitor {OPTIONS}",
        "node": f"pg_autoctl create postgres --pg-hba-lan --monitor {MONITOR} {OPTIONS}",
    },
    groups={"monitor": Group(1, clients=False), "node": Group(2, one_by_one=True)},
    port=5432,
    unprivileged=True,
    env={
        "HOME": "{directory}",
        "PG_REGRESS_SOCK_DIR": "/tmp",
        "PGHOST": "/tmp",
        "PATH": "/usr/lib/postgresql/15/bin:/usr/bin:/bin",
    },
    set_up=lambda site: Client(site.servers("node")[0]).query("CREATE TABLE kv (k text PRIMARY KEY, v text)"),
    client=Client,
)
