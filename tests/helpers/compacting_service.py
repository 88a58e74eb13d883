"""A service with registers in a log, which it sometimes replaces by a snapshot: in the right order, or in the wrong."""

import asyncio
import json
import os
from pathlib import Path

from splitbrain import Tolerance, service


def write(path, line):
    with open(path, "a") as file:
        print(json.dumps(line), file=file, flush=True)
        os.fsync(file.fileno())


def sync(directory):
    end = os.open(directory, os.O_RDONLY)
    os.fsync(end)
    os.close(end)


async def serve(port, directory, removes_first):
    log, new = Path(directory, "log"), Path(directory, "log.new")
    registers, count = {}, 0
    log.touch()
    sync(directory)
    for line in log.read_text().splitlines():
        registers.update(json.loads(line))

    def compact():
        if removes_first:
            log.unlink()
        new.unlink(missing_ok=True)
        write(new, registers)
        new.replace(log)
        sync(directory)

    async def answer(reader, writer):
        nonlocal count
        while line := await reader.readline():
            key, value = json.loads(line)
            if value is not None:
                registers[key] = value
                write(log, {key: value})
                count += 1
                if count % 20 == 0:
                    compact()
            writer.write(json.dumps(registers.get(key)).encode() + b"\n")
        writer.close()

    async with await asyncio.start_server(answer, port=port) as server:
        await server.serve_forever()


async def renames(name, port, peers, directory):
    await serve(port, directory, removes_first=False)


async def removes_first(name, port, peers, directory):
    await serve(port, directory, removes_first=True)


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, 7000)

    async def invoke(self, op):
        self.writer.write(json.dumps([op.key, op.input]).encode() + b"\n")
        if not (answer := await self.reader.readline()):
            raise EOFError("the server has closed the connection")
        return json.loads(answer) if op.f == "read" else None


correct = service("renames", renames, Session, tolerance=Tolerance(kill=1), servers=1)
wrong = service("removes_first", removes_first, Session, tolerance=Tolerance(kill=1), servers=1)
