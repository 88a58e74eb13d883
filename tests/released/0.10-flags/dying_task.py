"""Declares log_service.py with a background task that dies of a KeyError."""

import asyncio

import log_service

from splitbrain import service


async def expire():
    await asyncio.sleep(0.1)
    return {}["quota"]


async def main(name, port, peers, directory):
    asyncio.get_running_loop().create_task(expire())
    await log_service.main(name, port, peers, directory)


system = service("dying", main, log_service.Session, workloads="read_write", servers=1)
