"""arq takes a job for a duplicate if Redis dies before it has stored the job. It needs arq and strace.

Redis is killed when it begins to write the transaction to its append-only file.
"""

import asyncio

from arq import create_pool
from arq.connections import RedisSettings
from harness import HOST, Server, free_port, killed_before, repeat, until
from redis import Redis

PORT = free_port()


async def enqueue():
    async with await create_pool(RedisSettings(HOST, PORT)) as pool:
        return await pool.enqueue_job("job", _job_id="first")


def steps(folder):
    options = "--bind", HOST, "--port", PORT, "--appendonly", "yes", "--appendfsync", "always"
    redis = Server(folder / "redis", "redis-server", *options)

    def start(*wrapper):
        starts = redis.log.read_text().count("Ready to accept") if redis.log.exists() else 0
        redis.start(*wrapper)
        until(lambda: redis.log.read_text().count("Ready to accept") > starts)

    start(*killed_before("write", redis.folder / "appendonlydir/appendonly.aof.1.incr.aof"))
    print("enqueue_job returns, while Redis is killed:", result := asyncio.run(enqueue()))
    until(redis.has_ended)
    redis.kill()
    start()
    print("the keys in Redis after its restart:", keys := Redis(HOST, PORT).keys())
    print("the same call now returns:", asyncio.run(enqueue()))
    print("and a true duplicate returns:", asyncio.run(enqueue()))
    return result is None and not keys


repeat(steps, "redis-server", "strace")
