"""A replicated store of registers, as somebody might have written it with asyncio, who knows nothing of Splitbrain.

Every server takes requests. It asks a majority for the newest value, and has a majority keep what it answers (Attiya,
Bar-Noy and Dolev). Three variants are wrong: `early` answers before what it keeps is on disk, `local` reads what the
server itself has, `again` repeats a write that may have been done.
"""

import asyncio
import json
import os
import uuid
from typing import Any

Found = tuple[list[Any], Any]
"""A tag, which is a number and who has drawn it, and the value."""

registers: dict[str, Found] = {}
NOTHING: Found = ([0, ""], None)


class Connection:
    """To one server, which answers one request after the other."""

    def __init__(self, host: str, port: int) -> None:
        self.place = host, port
        self.streams: Any = None
        self.lock = asyncio.Lock()

    async def ask(self, *request: Any) -> Any:
        async with self.lock:
            reader, writer = self.streams or await asyncio.open_connection(*self.place)
            self.streams = None  # it is no good any more if what follows is cancelled or fails
            try:
                writer.write(json.dumps(request).encode() + b"\n")
                line = await reader.readline()
                if not line:
                    raise EOFError("the server has closed the connection")
            except BaseException:
                writer.close()
                raise
            self.streams = reader, writer
            return json.loads(line)


class Server:
    def __init__(self, name: str, port: int, peers: tuple[str, ...], directory: str, variant: str) -> None:
        me = peers.index(name)
        self.peers = [Connection(peer, port) for peer in peers[me:] + peers[:me]]
        self.variant = variant
        path = os.path.join(directory, "log")
        if os.path.exists(path):
            with open(path) as log:
                for line in log:
                    if line.endswith("\n"):
                        key, tag, value = json.loads(line)
                        self.keep(key, tag, value)
        self.log = open(path, "a")  # noqa: SIM115 - it stays open

    def keep(self, key: str, tag: list[Any], value: Any) -> bool:
        newer = tag > registers.get(key, NOTHING)[0]
        if newer:
            registers[key] = (tag, value)
        return newer

    async def majority(self, *request: Any) -> list[Any]:
        """Ask as few as will do, and another one whenever that takes too long."""
        others, tasks, answers = list(self.peers), set[asyncio.Task[Any]](), list[Any]()
        needed = len(others) // 2 + 1
        late = 0
        while len(answers) < needed:
            while others and len(tasks) + len(answers) < needed + late:
                tasks.add(asyncio.create_task(others.pop(0).ask(*request)))
            if not tasks:
                raise ConnectionError("no majority")
            done, tasks = await asyncio.wait(tasks, timeout=0.03, return_when=asyncio.FIRST_COMPLETED)
            answers += [task.result() for task in done if task.exception() is None]
            late += not done
        return answers

    async def read(self, key: str) -> Any:
        if self.variant == "local":
            return registers.get(key, NOTHING)[1]
        tag, value = max(await self.majority("get", key), key=lambda found: found[0])
        await self.majority("put", key, tag, value)
        return value

    async def write(self, key: str, value: Any) -> None:
        tag, _ = max(await self.majority("get", key), key=lambda found: found[0])
        await self.majority("put", key, [tag[0] + 1, uuid.uuid4().hex], value)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while line := await reader.readline():
                f, *given = json.loads(line)
                if f == "put":
                    if self.keep(*given):
                        self.log.write(json.dumps(given) + "\n")
                        self.log.flush()
                        if self.variant == "early":
                            asyncio.get_running_loop().call_later(0.05, os.fsync, self.log.fileno())
                        else:
                            os.fsync(self.log.fileno())
                    writer.write(b"null\n")
                elif f == "get":
                    writer.write(json.dumps(registers.get(given[0], NOTHING)).encode() + b"\n")
                else:
                    answer = await (self.read(*given) if f == "read" else self.write(*given))
                    writer.write(json.dumps(answer).encode() + b"\n")
                await writer.drain()
        except OSError, EOFError:
            pass
        finally:
            writer.close()


async def main(name: str, port: int, peers: tuple[str, ...], directory: str, variant: str = "") -> None:
    server = Server(name, port, peers, directory, variant)
    async with await asyncio.start_server(server.serve, port=port) as listening:
        await listening.serve_forever()


async def repeat(connection: Connection, *request: Any) -> Any:
    """Ask until there is an answer. So a write that was done may be done once more."""
    while True:
        try:
            return await asyncio.wait_for(connection.ask(*request), 0.05)
        except OSError, EOFError:
            await asyncio.sleep(0.01)
