"""One node of lin-kv that keeps its keys on disk. The argument is a way to store them: see WAYS."""

import json
import os
import sqlite3
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

FILE = Path("keys")


def replace_file(text: str, *, syncs_file: bool = True, syncs_name: bool = True) -> None:
    with open("new", "w") as file:
        file.write(text)
        file.flush()
        if syncs_file:
            os.fsync(file)
    os.rename("new", FILE)
    if syncs_name:
        sync_directory()


def overwrite_file(text: str) -> None:
    with FILE.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file)
    sync_directory()


def sync_directory() -> None:
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def in_file(save: Callable[[str], None]) -> tuple[str, Callable[[str], None]]:
    return FILE.read_text() if FILE.exists() else "", save


def in_sqlite(journal: str, synchronous: str) -> tuple[str, Callable[[str], object]]:
    database = sqlite3.connect(FILE, isolation_level=None)
    database.executescript(f"""
        pragma synchronous = {synchronous}; pragma journal_mode = {journal}; pragma wal_autocheckpoint = 10;
        create table if not exists versions (text, padding)""")
    (text,) = database.execute("select text from versions order by rowid desc").fetchone() or ("",)
    return text, lambda text: database.execute("insert into versions values (?, zeroblob(3000))", [text])


WAYS = {
    "correct": lambda: in_file(replace_file),
    "answers-first": lambda: in_file(replace_file),
    "no-sync": lambda: in_file(partial(replace_file, syncs_file=False, syncs_name=False)),
    "no-sync-of-content": lambda: in_file(partial(replace_file, syncs_file=False)),
    "no-sync-of-name": lambda: in_file(partial(replace_file, syncs_name=False)),
    "in-place": lambda: in_file(overwrite_file),
    "sqlite-journal": lambda: in_sqlite("delete", "extra"),
    "sqlite-wal": lambda: in_sqlite("wal", "full"),
    "sqlite-wal-normal": lambda: in_sqlite("wal", "normal"),
}
"""Each gives the stored text, and the function that stores another."""


def reply_to(body: dict, keys: dict) -> dict:
    kind, key = body["type"], str(body.get("key"))
    if kind in ("read", "cas") and key not in keys:
        return {"type": "error", "code": 20}
    if kind == "cas" and keys[key] != body["from"]:
        return {"type": "error", "code": 22}
    if kind in ("write", "cas"):
        keys[key] = body["value" if kind == "write" else "to"]
    return {"type": f"{kind}_ok"} | ({"value": keys[key]} if kind == "read" else {})


def main(way: str) -> None:
    stored, save = WAYS[way]()
    keys = json.loads(stored or "{}")
    for line in sys.stdin:
        message = json.loads(line)
        reply = reply_to(message["body"], keys) | {"in_reply_to": message["body"]["msg_id"]}
        has_changed = reply["type"] in ("write_ok", "cas_ok")
        if has_changed and way != "answers-first":
            save(json.dumps(keys))
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
        if has_changed and way == "answers-first":
            save(json.dumps(keys))


main(sys.argv[1])
