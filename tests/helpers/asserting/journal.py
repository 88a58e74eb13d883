"""A service with the Python SDK of Antithesis: registers in a journal, whose entries have rising numbers.

`forgetful` does not recover the next number after a restart. Clients never see that.
"""

import asyncio
import json
import os
from contextlib import closing, suppress
from pathlib import Path

from antithesis.assertions import always, always_greater_than, always_or_unreachable, reachable, sometimes, unreachable
from antithesis.lifecycle import send_event, setup_complete


class Journal:
    def __init__(self, path: Path) -> None:
        self.path = path
        path.touch()
        directory = os.open(path.parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        *lines, _ = path.read_text().split("\n")
        self.entries = [json.loads(line) for line in lines]
        self.number = len(self.entries)
        sometimes(bool(self.entries), "a journal is recovered")
        send_event("recovered", {"entries": len(self.entries), "by": "<b>replay</b>"})

    def read(self, key):
        sometimes(len(self.entries) > 10**6, "a journal is huge")
        return next((value for _, found, value in reversed(self.entries) if found == key), None)

    def write(self, key, value):
        if value is None:
            reachable("a register is emptied")
        self.number += 1
        if self.entries:
            always_greater_than(self.number, self.entries[-1][0], "numbers rise", {"key": key})
        always_or_unreachable(self.number > 0, "numbers are positive")
        self.entries.append([self.number, key, value])
        with self.path.open("a") as file:
            print(json.dumps(self.entries[-1]), file=file, flush=True)
            os.fsync(file.fileno())


async def serve(journal, port):
    async def answer(reader, writer):
        with closing(writer), suppress(OSError):
            while line := await reader.readline():
                f, key, value = json.loads(line)
                always(key is not None, "requests have keys")
                if f not in ("read", "write"):
                    unreachable("an unknown request", {"f": f})
                result = journal.read(key) if f == "read" else journal.write(key, value)
                writer.write(json.dumps(result).encode() + b"\n")

    async with await asyncio.start_server(answer, "0.0.0.0", port) as server:
        setup_complete()
        await server.serve_forever()


async def correct(name, port, peers, directory):
    await serve(Journal(Path(directory, "journal")), port)


async def forgetful(name, port, peers, directory):
    journal = Journal(Path(directory, "journal"))
    journal.number = 0
    await serve(journal, port)
