"""The server that is tested: registers on several replicas, asked in lines of JSON.

python registerd.py ADDRESS PORT FILE OTHER_ADDRESS...

Every replica takes requests, and has a majority agree on each change (CASPaxos).
"""

import asyncio
import json
import os
import random
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

Link = tuple[asyncio.StreamReader, asyncio.StreamWriter]


def outcome(f: str, value: Any, given: Any) -> tuple[Any, Any]:
    """The new value of a register, and the answer to the client."""
    if f == "write":
        return given, None
    if f == "cas":
        return (given[1], True) if value == given[0] else (value, False)
    if f == "next":
        return (value or 0) + 1, (value or 0) + 1
    return value, value


async def carry_out(f: str, key: str, given: Any) -> dict[str, Any]:
    """Try until a majority has accepted the change, for one second at most."""
    request = time.time_ns()
    with suppress(TimeoutError):
        async with asyncio.timeout(1), turn:
            while True:
                ballot = [time.time_ns(), address]
                if promises := await majority(["prepare", key, ballot]):
                    latest = max(promises, key=lambda slot: slot["accepted"])
                    value, answers = latest["state"]
                    # An earlier attempt may have had its effect without our knowing.
                    if answers.get(address, [None])[0] != request:
                        value, answer = outcome(f, value, given)
                        answers = answers | {address: [request, answer]}
                    if await majority(["accept", key, ballot, [value, answers]]):
                        return {"answer": answers[address][1]}
                await asyncio.sleep(random.uniform(0, 0.02))
    return {"error": "no majority"}


def vote(phase: str, key: str, ballot: Any, state: Any = None) -> Any:
    """Promise or accept a ballot, unless a later one was promised."""
    slot = slots.get(key, {"promised": [], "accepted": [], "state": [None, {}]})
    if ballot < slot["promised"]:
        return None
    slots[key] = slot | {"promised": ballot}
    if phase == "accept":
        slots[key] |= {"accepted": ballot, "state": state}
    save()
    return slot


def save() -> None:
    """Replace the file. After a power failure, it is old or new, but whole."""
    with file.with_suffix(".new").open("w") as new:
        new.write(json.dumps(slots))
        new.flush()
        os.fsync(new.fileno())
    os.replace(file.with_suffix(".new"), file)
    directory = os.open(file.parent, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


async def majority(message: list[Any]) -> list[Any]:
    """The votes of a majority of the replicas; none if too few agree."""
    votes = []
    for reply in asyncio.as_completed([ask(replica, message) for replica in idle]):
        if slot := await reply:
            votes.append(slot)
        if len(votes) > len(idle) // 2:
            return votes
    return []


async def ask(replica: str, message: list[Any]) -> Any:
    if replica == address:
        return vote(*message)
    with suppress(OSError, ValueError):
        async with asyncio.timeout(0.3):
            links = idle[replica]
            link = (
                links.pop() if links else await asyncio.open_connection(replica, port)
            )
            link[1].write(json.dumps(message).encode() + b"\n")
            reply = json.loads(await link[0].readline())
            links.append(link)
            return reply
    return None


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError), closing(writer):
        async for line in reader:
            message = json.loads(line)
            is_vote = message[0] in ("prepare", "accept")
            reply = vote(*message) if is_vote else await carry_out(*message)
            writer.write(json.dumps(reply).encode() + b"\n")


async def main() -> None:
    await (await asyncio.start_server(serve, address, port)).serve_forever()


if __name__ == "__main__":
    address, port, path, *others = sys.argv[1:]
    file, turn = Path(path), asyncio.Lock()
    slots = json.loads(file.read_text()) if file.exists() else {}
    idle: dict[str, list[Link]] = {replica: [] for replica in (address, *others)}
    asyncio.run(main())
