"""Records what real drivers and servers send to each other, in traffic.json.gz. All drivers of a kind do the same.

It needs PostgreSQL, MariaDB, Redis, curl and Node.js, and does not run as root:

    pip install asyncpg mysql-connector-python && npm install pg postgres mysql2 mariadb ioredis
    PYTHONPATH=tests/helpers python tests/helpers/driver_traffic/record.py
"""

import asyncio
import gzip
import json
import subprocess
import tempfile
from contextlib import suppress
from functools import partial
from pathlib import Path

import asyncpg
import httpx
import mysql.connector
import psycopg
import pymysql
import redis
import sql_engines

HERE, HOST = Path(__file__).parent, "127.0.0.1"
TABLE = "CREATE TEMPORARY TABLE orders (id int PRIMARY KEY, name text, note text, price decimal(8,2), day date)"
INSERT = "INSERT INTO orders VALUES (?, ?, ?, -12.5, '2030-01-02')"
SELECT = "SELECT * FROM orders WHERE id = ?"
ORDER = (700012, "café", None)
SQL = [
    *((TABLE, ()), ("BEGIN", ()), (INSERT, ORDER), ("COMMIT", ()), (INSERT, ORDER)),
    *((SELECT, (number,)) for number in (700012, 700012, -5)),
]
COMMANDS = [
    *(["FLUSHALL"], ["SET", "order", "café"], ["GET", "order"], ["GET", "none"], ["INCR", "order"]),
    *(["MULTI"], ["RPUSH", "jobs", "1", "2"], ["EXEC"], ["LRANGE", "jobs", "0", "-1"]),
]
REQUESTS = [("POST", "/orders?a=1"), ("HEAD", "/plain"), ("GET", "/chunked"), ("GET", "/gzip"), ("GET", "/none")]


def numbered(sql):
    return sql.replace("?", "${}").format(1, 2, 3)


def with_cursor(connect, port, **options):
    with connect(host=HOST, port=port, user="tester", autocommit=True) as link, link.cursor(**options) as cursor:
        for sql, parameters in SQL:
            with suppress(psycopg.IntegrityError, pymysql.IntegrityError, mysql.connector.IntegrityError):
                cursor.execute(sql.replace("?", "%s"), parameters)
                if cursor.description:
                    cursor.fetchall()


async def with_asyncpg(port):
    link = await asyncpg.connect(host=HOST, port=port, user="tester", database="postgres")
    for sql, parameters in SQL:
        with suppress(asyncpg.UniqueViolationError):
            await link.fetch(numbered(sql), *parameters)
    await link.close()


def with_redis(port, protocol):
    with redis.Redis(HOST, port, protocol=protocol, single_connection_client=True) as link:
        for command in COMMANDS:
            with suppress(redis.ResponseError):
                link.execute_command(*command)


def with_httpx(port):
    with httpx.Client(base_url=f"http://{HOST}:{port}", trust_env=False) as client:
        for method, path in REQUESTS:
            client.request(method, path, content=iter([b"id=", b"700012"]) if method == "POST" else None)


def with_curl(port):
    for method, path in REQUESTS:
        options = {"POST": ["-d", "id=700012", "-H", "Expect: 100-continue"], "HEAD": ["-I"]}.get(method, [])
        subprocess.check_output(["curl", "-s", "--noproxy", "*", *options, f"http://{HOST}:{port}{path}"])


def with_node(driver, work, port):
    subprocess.run(["node", HERE / "drivers.js", driver, str(port), json.dumps(work)], check=True)


PSYCOPG, NUMBERED = partial(psycopg.connect, dbname="postgres"), [(numbered(sql), values) for sql, values in SQL]
CONNECTOR = partial(mysql.connector.connect, database="test", use_pure=True, collation="utf8mb4_general_ci")
DRIVERS = {
    "pgsql psycopg": partial(with_cursor, PSYCOPG),
    "pgsql psycopg-binary": partial(with_cursor, partial(PSYCOPG, prepare_threshold=0), binary=True),
    "pgsql asyncpg": lambda port: asyncio.run(with_asyncpg(port)),
    **{f"pgsql {name}": partial(with_node, name, NUMBERED) for name in ("pg", "postgres")},
    "mysql pymysql": partial(with_cursor, partial(pymysql.connect, database="test")),
    "mysql connector": partial(with_cursor, CONNECTOR, prepared=True),
    **{f"mysql {name}": partial(with_node, name, SQL) for name in ("mysql2", "mariadb")},
    **{f"resp redis-py-{version}": partial(with_redis, protocol=version) for version in (2, 3)},
    "resp ioredis": partial(with_node, "ioredis", COMMANDS),
    "http httpx": with_httpx,
    "http curl": with_curl,
    "http fetch": partial(with_node, "fetch", REQUESTS),
}


async def recorded(driver, socket):
    """The pieces that pass a proxy before this socket: the connection, whether the client has sent it, and its hex."""
    pieces, connections = [], []

    async def copy(reader, writer, *origin):
        with suppress(OSError):
            while data := await reader.read(30_000):
                pieces.append((*origin, data.hex()))
                writer.write(data)
        writer.close()

    async def serve(reader, writer):
        connections.append(asyncio.current_task())
        number, (back, forth) = len(connections), await asyncio.open_unix_connection(socket)
        await asyncio.gather(copy(reader, forth, number, True), copy(back, writer, number, False))

    async with await asyncio.start_server(serve, HOST, 0) as proxy:
        await asyncio.to_thread(driver, proxy.sockets[0].getsockname()[1])
        await asyncio.gather(*connections)
    return pieces


def main(folder):
    sockets = {"resp": f"{folder}/redis", "http": f"{folder}/web"}
    store = ["redis-server", "--port", "0", "--save", "", "--unixsocket", sockets["resp"]]
    commands = store, ["node", HERE.resolve() / "drivers.js", "server", sockets["http"], "[]"]
    servers = [subprocess.Popen(each, cwd=folder, stdout=subprocess.DEVNULL) for each in commands]
    try:
        with sql_engines.postgres() as postgres, sql_engines.mariadb() as mariadb:
            with postgres.connect() as first, mariadb.connect() as second:
                sockets |= {"pgsql": f"{first.info.host}/.s.PGSQL.5432", "mysql": second.unix_socket}
            traffic = {name: asyncio.run(recorded(each, sockets[name.split()[0]])) for name, each in DRIVERS.items()}
    finally:
        for server in servers:
            server.terminate()
    (HERE / "traffic.json.gz").write_bytes(gzip.compress(json.dumps(traffic).encode(), mtime=0))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(scratch)
