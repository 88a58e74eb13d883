"""arq keeps a job in its queue until the job has ended."""

import asyncio

from arq import Retry, Worker, create_pool
from arq.connections import RedisSettings
from redis import RedisError

SETTINGS = RedisSettings("redis")


async def job(context, number):
    try:
        await asyncio.wait_for(context["redis"].sadd("done", number), 3)
    except (RedisError, OSError) as error:
        raise Retry from error


async def enqueue(number):
    async with await create_pool(SETTINGS) as pool:
        await pool.enqueue_job("job", number)


def submit(number):
    asyncio.run(enqueue(number))


if __name__ == "__main__":
    Worker([job], redis_settings=SETTINGS, job_timeout=5, max_tries=100).run()
