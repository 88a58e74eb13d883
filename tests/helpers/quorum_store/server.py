"""Registers on a majority of the voters: server.py FLAW GROUP OWN_ADDRESS ADDRESSES [--joins].

Flaws:
    stuck           a server that has restarted accepts no more data
    late-N          a server refuses requests until a silent peer has been away for N seconds
    livelock        a server that has restarted asks for a snapshot without end, and its peers serve nobody meanwhile
    never-settles   a move is accepted, and never ends
    hangs           COMPACT gets no response once the server has restarted
    unreplicated    no flaw: each key belongs to one server, and the others reject it
    nonvoter        no flaw: the last server does not vote
"""

import asyncio
import json
import os
import sys
import time
from pathlib import Path

flaw, group, own, addresses, *flags = sys.argv[1:]
servers = addresses.split(",")
voters = {"nonvoter": servers[:-1], "unreplicated": [own]}.get(flaw, servers)
has_restarted = Path("log").exists()
sys.stderr.write(" ".join(["started", "with data" if has_restarted else "empty", *flags]) + "\n")
log = open("log", "a+")  # noqa: SIM115
os.fsync(os.open(".", os.O_RDONLY))
log.seek(0)
stored = dict(json.loads(line) for line in log if line.endswith("]]\n") and line.startswith('["'))
heard_at = dict.fromkeys(servers, time.monotonic())
settles_at = busy_until = 0


async def ask(server, *words):
    reader, writer = await asyncio.open_connection(server, 7000)
    try:
        writer.write(" ".join(words).encode() + b"\n")
        return json.loads(await reader.readline())
    finally:
        writer.close()


async def offer(server, key, version):
    try:
        return await asyncio.wait_for(ask(server, "OFFER", key, json.dumps(version, separators=(",", ":"))), 0.5)
    except OSError, ValueError:
        return None


async def on_majority(key, version):
    """Offer the version to all voters. Return the newest one that a majority has."""
    versions = []
    for response in asyncio.as_completed([asyncio.create_task(offer(server, key, version)) for server in voters]):
        versions += filter(None, [await response])
        if 2 * len(versions) > len(voters):
            return max(versions)
    raise TimeoutError


async def access(key, value=""):
    silence = time.monotonic() - min(heard_at.values())
    if time.monotonic() < busy_until or (flaw.startswith("late") and 0.5 < silence < float(flaw[5:])):
        return "BUSY"
    try:
        newest = await on_majority(key, [0, ""])
        await on_majority(key, [newest[0] + 1, value] if value else newest)
    except TimeoutError:
        return "BUSY"
    return "OK" if value else f"VALUE {newest[1]}" if newest[1] else "NONE"


def accept(key, version):
    if flaw == "stuck" and has_restarted:
        return None
    if version > stored.get(key, [0, ""]):
        stored[key] = version
        print(f"\n{json.dumps([key, version])}", file=log, flush=True)
    os.fsync(log.fileno())
    return stored.get(key, [0, ""])


async def respond(words):
    global settles_at, busy_until
    match words:
        case ["SET" | "GET", key, *_] if flaw == "unreplicated" and servers[ord(key[-1]) % len(servers)] != own:
            return "MOVED"
        case ["SET" | "GET", *arguments]:
            return await access(*arguments)
        case ["OFFER", key, version]:
            return json.dumps(accept(key, json.loads(version)))
        case ["PING"]:
            return "1"
        case ["BEHIND"]:
            busy_until = time.monotonic() + 1
            return '"SNAPSHOT"'
        case ["STATUS"]:
            return "LEADER" if own == servers[1 % len(servers)] else "VOTER" if own in voters else "LEARNER"
        case ["ADD" | "REMOVE", _] if own != servers[1]:
            return "MOVED"
        case ["MOVE", _, _] if group == "coordinator":
            settles_at = time.monotonic() + (10_000 if flaw == "never-settles" else 1)
        case ["BACK", _] if time.monotonic() < settles_at:
            words.append("too early")
        case ["SETTLED"]:
            return "OK" if time.monotonic() > settles_at else "BUSY"
        case ["COMPACT"] if flaw == "hangs" and has_restarted:
            await asyncio.Event().wait()
    sys.stderr.write(" ".join(words) + "\n")
    return "OK"


async def serve(reader, writer):
    try:
        while line := await reader.readline():
            writer.write(f"{await respond(line.decode().split())}\n".encode())
    except OSError:
        pass
    writer.close()


async def watch(server):
    while True:
        try:
            await asyncio.wait_for(ask(server, "PING"), 0.2)
            heard_at[server] = time.monotonic()
        except OSError, ValueError:
            pass
        await asyncio.sleep(0.25)


async def beg(server):
    global busy_until
    busy_until = float("inf")
    reader, writer = await asyncio.open_connection(server, 7000)
    while True:
        writer.write(b"BEHIND\n")
        await reader.readline()


async def main():
    await asyncio.start_server(serve, own, 7000)
    if flaw.startswith("late"):
        await asyncio.gather(*map(watch, servers))
    if flaw == "livelock" and has_restarted:
        await asyncio.gather(*(beg(server) for server in servers if server != own))
    await asyncio.Event().wait()


asyncio.run(main())
