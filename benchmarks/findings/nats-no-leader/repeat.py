"""After a power failure of all servers, a stream of NATS has no leader. Run this as root.

With `--control`, all files are synced before the power fails, and the stream recovers.
"""

import os
import subprocess
import sys
import time

from harness import ext4, repeat, within
from nats_cluster import Cluster


def steps(folder):
    disk = folder / "disk"
    with ext4(disk) as cut_power:
        cluster = Cluster(disk)
        subprocess.run(["sync", "-f", disk], check=True)  # for the configuration
        value = os.urandom(50_000).hex()  # Raft would compress a simpler value, and so take no snapshot.
        print("acknowledged puts:", sum("error" not in cluster.put("a", value) for _ in range(130)))
        time.sleep(1)
        if "--control" in sys.argv:
            subprocess.run(["sync", "-f", disk], check=True)
        cut_power()
        for server in cluster.servers:
            server.start()
        print("the leader within 60 s:", leader := within(60, lambda: cluster.leader("a")))
        print(*[line for line in cluster.servers[0].log.read_text().splitlines() if "catchup" in line][-1:])
    return leader is None


repeat(steps, "nats-server", "mkfs.ext4")
