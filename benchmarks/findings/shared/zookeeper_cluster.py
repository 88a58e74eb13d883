"""Three ZooKeeper servers on loopback. `CLASSPATH` selects another ZooKeeper than Debian's."""

import os
import re
import socket

from harness import HOST, Server, free_port

CLASSPATH = os.environ.get("CLASSPATH", "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar")
JAVA = ("java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", CLASSPATH)
SETTINGS = f"""tickTime=1000
initLimit=10
syncLimit=5
maxSessionTimeout=600000
clientPortAddress={HOST}
admin.enableServer=false
4lw.commands.whitelist=srvr
"""


class ZooKeeper(Server):
    def __init__(self, folder, number, members):
        super().__init__(folder / f"n{number}", *JAVA, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")
        self.port, self.data = free_port(), self.folder / "version-2"
        (self.folder / "myid").write_text(f"{number}\n")
        (self.folder / "zoo.cfg").write_text(f"{SETTINGS}dataDir={self.folder}\nclientPort={self.port}\n{members}")

    def mode(self):
        """Returns "leader" or "follower", or "" while the server does not serve clients."""
        with socket.create_connection((HOST, self.port), timeout=5) as connection:
            connection.sendall(b"srvr")
            return "".join(re.findall(r"Mode: (\w+)", connection.makefile().read()))

    @classmethod
    def cluster(cls, folder):
        """Configures n1, n2 and n3, without starting them."""
        members = "".join(f"server.{number}={HOST}:{free_port()}:{free_port()}\n" for number in (1, 2, 3))
        return [cls(folder, number, members) for number in (1, 2, 3)]
