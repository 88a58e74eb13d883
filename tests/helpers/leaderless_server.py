"""A majority register in memory. Usage: leaderless_server.py ADDRESS ADDRESS,ADDRESS,... write-back|plain"""

import asyncio
import itertools
import json
import sys
from contextlib import closing, suppress

ADDRESS, CLUSTER, READS = sys.argv[1], sys.argv[2].split(","), sys.argv[3]
EMPTY = [[0, "", 0], None]
entries, idle_connections, tasks, write_ids = {}, {peer: [] for peer in CLUSTER}, set(), itertools.count()


def merge(key, entry):
    entries[key] = max(entries.get(key, EMPTY), entry)
    return entries[key]


async def ask(peer, key, entry, replies):
    with suppress(OSError, ValueError):
        idle = idle_connections[peer]
        reader, writer = idle.pop() if idle else await asyncio.open_connection(peer, 7000, limit=2**20)
        writer.write(f"MERGE {key} {json.dumps(entry)}\n".encode())
        replies.put_nowait(json.loads(await reader.readline()))
        idle.append((reader, writer))


async def merge_at_majority(key, entry):
    replies, own = asyncio.Queue(), merge(key, entry)
    tasks.update(asyncio.create_task(ask(peer, key, entry, replies)) for peer in CLUSTER if peer != ADDRESS)
    return max([own] + [await replies.get() for _ in range(len(CLUSTER) // 2)])


async def respond(verb, key, argument=""):
    if verb == "MERGE":
        return json.dumps(merge(key, json.loads(argument)))
    version, value = await merge_at_majority(key, EMPTY)
    if verb == "SET":
        await merge_at_majority(key, [[version[0] + 1, ADDRESS, next(write_ids)], argument])
        return "OK"
    if READS == "write-back":
        await merge_at_majority(key, [version, value])
    return "NONE" if value is None else f"VALUE {value}"


async def serve(reader, writer):
    tasks.add(asyncio.current_task())
    with suppress(OSError), closing(writer):
        while (line := await reader.readline()).endswith(b"\n"):
            writer.write(f"{await respond(*line.decode().strip().split(' ', 2))}\n".encode())


async def main():
    server = await asyncio.start_server(serve, ADDRESS, 7000, limit=2**20)
    await server.serve_forever()


asyncio.run(main())
