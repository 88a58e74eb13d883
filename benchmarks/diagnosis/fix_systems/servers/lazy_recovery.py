"""One server that loads its log in the background. Bug: it serves requests before the last batch is loaded."""

import os
import sys
import time

from line_server import LineServer, respond

LOG = "log"
BATCH = 8  # records
BATCH_INTERVAL = 0.02  # seconds


def open_log():
    """Return the log's descriptor and its records, and remove a torn last record."""
    log = os.open(LOG, os.O_RDWR | os.O_CREAT | os.O_APPEND)
    os.fsync(os.open(".", os.O_RDONLY))
    content = os.read(log, os.fstat(log).st_size).partition(b"\0")[0]
    intact = content[: content.rfind(b"\n") + 1]
    os.ftruncate(log, len(intact))
    os.fsync(log)
    return log, [line.split() for line in intact.decode().splitlines()]


def main():
    log, unloaded = open_log()
    server, data, due = LineServer(sys.argv[1]), {}, 0
    while True:
        if unloaded and time.monotonic() >= due:
            data.update(unloaded[:BATCH])
            del unloaded[:BATCH]
            due = time.monotonic() + BATCH_INTERVAL
        for link, (verb, key, *value) in server.requests(BATCH_INTERVAL if unloaded else None):
            if verb == "GET":
                respond(link, data.get(key, "NONE"))
            else:
                os.write(log, f"{key} {value[0]}\n".encode())
                os.fsync(log)
                data[key] = value[0]
                respond(link, "OK")


if __name__ == "__main__":
    main()
