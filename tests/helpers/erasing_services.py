"""Services that sync all that they write, and still restart without an acknowledged value."""

import asyncio
import json
import os

from explained_services import Session, alone

from splitbrain import Unknown


def append(path, key, value):
    with open(path, "a") as file:
        file.write(json.dumps([key, value]) + "\n")
        file.flush()
        os.fsync(file.fileno())


async def store(port, directory, tidy, loads="log"):
    """Logs each write. A little later it calls `tidy`, with the directory."""
    path, registers = os.path.join(directory, "log"), {}
    peers = {"c0": {"requests": 0}}
    if os.path.exists(os.path.join(directory, loads)):
        with open(os.path.join(directory, loads)) as file:
            registers.update(map(json.loads, file))

    def later():
        tidy(directory)
        os.sync()

    async def serve(reader, writer):
        while line := await reader.readline():
            key, *new = json.loads(line)
            peers["c0"]["requests"] += 1
            if new:
                append(path, key, new[0])
                os.sync()
                registers[key] = new[0]
                asyncio.get_running_loop().call_later(0.05, later)
            writer.write(json.dumps(registers.get(key)).encode() + b"\n")

    await asyncio.start_server(serve, port=port)
    await asyncio.Future()


async def truncates(name, port, peers, directory):
    def tidy(directory):
        os.truncate(f"{directory}/log", 0)  # the truncation

    await store(port, directory, tidy)


async def replaces(name, port, peers, directory):
    def tidy(directory):
        append(f"{directory}/new", "other", 0)
        os.replace(f"{directory}/new", f"{directory}/log")  # the rename

    await store(port, directory, tidy)


async def removes(name, port, peers, directory):
    def tidy(directory):
        os.remove(f"{directory}/log")  # the removal

    await store(port, directory, tidy)


async def misreads(name, port, peers, directory):
    await store(port, directory, lambda directory: None, loads="other")


class Counting(Session):
    """Its `get` has an effect, and every answer to it is lost."""

    async def invoke(self, op):
        raise Unknown("no answer")


async def waits(site):
    await asyncio.sleep(2)
    return True


truncating, replacing, removing, misreading = map(alone, (truncates, replaces, removes, misreads))
silent = alone(misreads, Counting)
slow = alone(misreads, ready=waits)
