"""The settings that all labs share. Each node runs in its own JVM, in Host.java."""

import os
from pathlib import Path

from splitbrain import (
    SECOND,
    CourseLab,
    Group,
    Process,
    Site,
    System,
    Tolerance,
    UsageError,
    store,
)

PROJECT = Path(__file__).resolve().parent
# The first of these folders that has the compiled host is used.
CLASS_FOLDERS = (
    "out/src",  # make
    "build/classes/java/*",  # Gradle
    "*/production/*",  # IntelliJ IDEA
    "target/classes",  # Maven
    "*",  # Eclipse, or javac -d
)
LIBRARIES = (
    "jars/*.jar",
    "*.jar",
    "lib*/*.jar",
    "build/classes/java/main",
    "build/libs/*.jar",
)
# A run starts many short-lived JVMs, so these flags favor a cheap start.
JAVA = (
    "java -XX:+IgnoreUnrecognizedVMOptions -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "
    "-XX:-UseDynamicNumberOfCompilerThreads -Xms16m -Xmn8m "
    "-Djava.net.preferIPv4Stack=true"
)


def lab(name: str, groups: dict[str, Group], **settings: object) -> System:
    """Declare a lab. `settings` are further arguments of `store`."""
    host = f"{JAVA} -cp {{classpath}} splitbrain.Host {name}"
    client = Process(
        command=host + " client{client} {nodes}",
        write="put {key} {value}",
        append="append {key} {value}",
        read="get {key}",
        value="{value}",
    )
    return store(
        host + " {node} {nodes}",
        name=name,
        client=client,
        groups=groups,
        port=7000,
        fields={"classpath": classpath, "node": node_address, "nodes": endpoints},
        tolerance=Tolerance(expiry=False),  # Each group declares its own faults.
        durable=False,  # dslabs nodes never restart.
        failover="1s",  # Faults wait at least this long for a new leader.
        liveness="15s",  # After the faults, each client must be served in this time.
        defaults={"clients": 3, "rate": 20, "time": 10 * SECOND},
        lab=CourseLab(
            reports_roles=name == "primary-backup",
            replaces_clients=False,  # A server may rely on a client's retries.
            suspension_share=0,  # A node handles one event at a time.
        ),
        **settings,
    )


def classpath(site: Site) -> Path:
    hosts = find(*(f"{folder}/splitbrain/Host.class" for folder in CLASS_FOLDERS))
    if not hosts:
        raise UsageError(
            f"the dslabs host is not compiled: run make in {PROJECT}, "
            "which creates out/src/splitbrain/Host.class"
        )
    libraries = [path for path in find(*LIBRARIES) if "-sources" not in path.name]
    # A field that is a Path stays one argument, even if it contains spaces.
    return Path(os.pathsep.join(map(str, [hosts[0].parents[1], *libraries])))


def find(*patterns: str) -> list[Path]:
    return [path for pattern in patterns for path in sorted(PROJECT.glob(pattern))]


def node_address(site: Site) -> str:
    """Return the server's address in the course's tests, which some solutions parse."""
    if site.group == "server":
        return "server" + site.name.removeprefix("n")
    fixed = {"viewserver": "viewserver", "admin": "configController"}
    return fixed.get(site.group, site.name)


def endpoints(site: Site) -> str:
    return ",".join(f"{node_address(each)}={each.endpoint}" for each in site.servers())
