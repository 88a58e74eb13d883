"""PostgreSQL under Patroni, with synchronous replication and one etcd server, as a declared store.

    splitbrain run benchmarks/databases/servers/patroni_store.py

It needs Debian's patroni, postgresql and etcd-server, and psycopg. The supported database `patroni` has more workloads.
"""

from contextlib import closing, suppress
from glob import glob

import psycopg

from splitbrain import Group, Refused, Site, Tolerance, store

CONFIG = """
scope: kv
name: {name}
etcd3:
  hosts: {etcd}
restapi:
  listen: {address}:8008
  connect_address: {address}:8008
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 3, synchronous_mode: true, synchronous_mode_strict: true}
  initdb: [no-sync, locale: C, encoding: UTF8]
postgresql:
  listen: {endpoint}
  connect_address: {endpoint}
  data_dir: {directory}/data
  bin_dir: {postgres_bin}
  pgpass: {directory}/pgpass
  use_pg_rewind: true
  remove_data_directory_on_rewind_failure: true
  basebackup: [checkpoint: fast]
  pg_hba: [host all all all trust, host replication all all trust]
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  parameters: {unix_socket_directories: "", dynamic_shared_memory_type: sysv, shared_buffers: 16MB}
"""


class Client:
    def __init__(self, site: Site) -> None:
        self.link = psycopg.connect(host=site.address, port=site.port, user="postgres", autocommit=True)

    def write(self, key: str, value: str) -> None:
        self.query("insert into kv values (%s, %s) on conflict (key) do update set value = excluded.value", key, value)

    def read(self, key: str) -> object:
        """Read by writing, so that a replaced primary cannot return a stale value."""
        return self.query(
            "insert into kv values (%s) on conflict (key) do update set key = kv.key returning value", key
        )

    def query(self, statement: str, *arguments: str) -> object:
        try:
            cursor = self.link.execute(statement, arguments)
        except psycopg.errors.ReadOnlySqlTransaction:
            raise Refused("it is a replica") from None
        return cursor.fetchall()[0][0] if cursor.description else None

    def close(self) -> None:
        self.link.close()


def create_table(site: Site) -> None:
    for server in site.servers(site.group):
        with suppress(Refused, psycopg.OperationalError), closing(Client(server)) as client:
            client.query("create table if not exists kv (key text primary key, value text)")
            return
    raise Refused("there is no primary yet")


system = store(
    {"db": "patroni patroni.yml"},
    groups={
        "etcd": Group(1, database="etcd", clients=False, tolerance=Tolerance()),
        "db": Group(port=5432, restart="on-failure"),  # Patroni exits if it loses etcd during its start.
    },
    unprivileged=True,
    files={"patroni.yml": CONFIG},
    fields={"postgres_bin": lambda site: max(glob("/usr/lib/postgresql/*/bin"), default="")},
    set_up=create_table,
    client=Client,
    liveness="90s",
    failover="30s",
    defaults={"rate": 5},
)
