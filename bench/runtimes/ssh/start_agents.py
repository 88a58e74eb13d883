"""Starts the agents on all hosts, and reports the problems of all hosts in one error."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from splitbrain.errors import UsageError

from ...definition.hosts import Host, Remote
from .agent_connection import RemoteAgent
from .upload import Upload


def start_agents(hosts: Sequence[Host], remote: Remote, upload: Upload) -> tuple[list[RemoteAgent], list[str]]:
    """Start an agent on all hosts at once. Returns the agents that run, and the problems of the other hosts."""

    def start(host: Host) -> RemoteAgent | str:
        try:
            return RemoteAgent(host, remote, upload)
        except UsageError as error:
            return str(error)

    with ThreadPoolExecutor(len(hosts)) as pool:
        started = list(pool.map(start, hosts))
    agents = [result for result in started if not isinstance(result, str)]
    problems = [result for result in started if isinstance(result, str)]
    return agents, problems


def raise_host_problems(problems: Sequence[str]) -> None:
    """Raise UsageError with all problems, each of the form `host: reason`. Hosts with one reason are named together."""
    hosts: dict[str, list[str]] = {}
    for problem in dict.fromkeys(problems):
        host, _, reason = problem.partition(": ")
        hosts.setdefault(reason, []).append(host)
    found = [f"{', '.join(names)}: {reason}" for reason, names in hosts.items()]
    if len(found) > 1:
        numbered = " ".join(f"({number}) {text}." for number, text in enumerate(found, 1))
        raise UsageError(f"the hosts have {len(found)} problems. {numbered}")
    if found:
        raise UsageError(found[0])
