"""Services with a background task that fails 0.1 s after each start. Some retrieve its exception, and some never do."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from logging_service import Session, serve
from uncaught_errors import BUGS

from splitbrain import service


async def die(bug="key_error"):
    await asyncio.sleep(0.1)
    BUGS[bug]()


def die_in_thread():
    time.sleep(0.1)
    BUGS["key_error"]()


async def keep(start):
    """Refer to the result of `start`, as the documentation of asyncio advises."""
    _kept = start()
    await asyncio.Future()


async def keep_task(bug="key_error"):
    await keep(lambda: asyncio.create_task(die(bug)))


async def first_boot_only(directory):
    if not Path(directory, "started").exists():
        Path(directory, "started").touch()
        await keep_task()


async def cancel_late():
    task = asyncio.create_task(die())
    await asyncio.sleep(0.2)
    task.cancel()


async def drop_job():
    with ThreadPoolExecutor() as pool:
        pool.submit(die_in_thread)
        await asyncio.Future()


async def await_after(seconds, steps=1):
    task = asyncio.create_task(die())
    for _ in range(steps):
        await asyncio.sleep(seconds)
    with suppress(KeyError):
        await task


async def supervise():
    while True:
        await await_after(2)


async def wait_for_all():
    done, _ = await asyncio.wait([asyncio.create_task(die()), asyncio.create_task(asyncio.sleep(20))])
    return [task.exception() for task in done]


async def await_job():
    with suppress(KeyError):
        await asyncio.to_thread(die_in_thread)


async def collect_job():
    with ThreadPoolExecutor() as pool:
        job = pool.submit(die_in_thread)
        await asyncio.sleep(3)
        job.exception()


def declare(name, background):
    async def main(server, port, peers, directory):
        task = asyncio.create_task(background(directory) if background is first_boot_only else background())
        await serve(port, lambda: None)
        task.cancel()

    main.__name__ = main.__qualname__ = f"{name}_main"
    globals()[main.__name__] = main
    globals()[name] = service(name, main, Session, workloads="read_write", servers=1)


DEAD = {
    "task": keep_task,
    "own_error": partial(keep_task, "lock_timeout"),
    "empty_file": partial(keep_task, "empty_file"),
    "gathered": partial(keep, lambda: asyncio.gather(die(), asyncio.sleep(1))),
    "executor": partial(keep, lambda: asyncio.get_running_loop().run_in_executor(None, die_in_thread)),
    "canceled": cancel_late,
    "job": drop_job,
}
RETRIEVED = {
    "awaited": partial(await_after, 30),
    "awaited_after_steps": partial(await_after, 0.3, steps=20),
    "supervised": supervise,
    "waited_for": wait_for_all,
    "awaited_job": await_job,
    "collected_job": collect_job,
}
for name, background in {**DEAD, **RETRIEVED, "first_boot": first_boot_only}.items():
    declare(name, background)
