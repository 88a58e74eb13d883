"""Tarantool loses acknowledged writes in a power failure, with wal_mode = 'fsync'. Run this as root.

With `--control`, the first run of Tarantool ends without the orderly shutdown, and nothing is lost.
"""

import os
import sys

from harness import Server, ext4, repeat, until

START = "box.cfg{wal_mode = 'fsync', feedback_enabled = false}"
CREATE = "box.schema.space.create('test'):create_index('primary')"
INSERT = "for i = 1, 10 do box.space.test:insert{i} end"
COUNT = "io.write('rows: ', box.space.test:count(), '\\n') io.flush() require('fiber').sleep(600)"


def rows_after(folder, code):
    """Leaves the server running."""
    server = Server(folder, "tarantool", "-e", f"{START} {code} {COUNT}")
    server.log.write_text("")
    server.start()
    return server, int(until(lambda: server.log.read_text().partition("rows: ")[2]).split()[0])


def steps(folder):
    data = folder / "disk" / "data"
    with ext4(data.parent) as cut_power:
        server, _ = rows_after(data, CREATE)
        server.process.kill() if "--control" in sys.argv else server.process.terminate()
        until(server.has_ended)
        for path in (*data.iterdir(), data, data.parent):  # Only the writes after the restart are at stake.
            os.fsync(descriptor := os.open(path, os.O_RDONLY))
            os.close(descriptor)
        print("rows acknowledged after a restart:", rows_after(data, INSERT)[1])
        cut_power()
        print("rows after the power failure:", rows := rows_after(data, "")[1])
    return rows < 10


repeat(steps, "tarantool", "mkfs.ext4")
