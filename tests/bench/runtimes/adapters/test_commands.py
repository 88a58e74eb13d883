"""What a system may give as the commands of its servers."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.bench.runtimes.adapters.commands import commands_of
from splitbrain.errors import ContractError
from splitbrain.systems.database import Adapter

SITE: Any = SimpleNamespace(name="n1", group="server")


def adapter_with_commands(commands: Any) -> Adapter:
    class Sleeper(Adapter):
        def commands(self, site: object) -> Any:
            return commands

    return Sleeper()


def test_ports_and_paths_are_converted_to_strings() -> None:
    assert commands_of(adapter_with_commands([[Path("/bin/sleep"), 10], ("true",)]), SITE) == [
        ["/bin/sleep", "10"],
        ["true"],
    ]
    assert commands_of(adapter_with_commands(iter([["true"]])), SITE) == [["true"]]


@pytest.mark.parametrize("commands", ["sleep 10", ["sleep", "10"], [["true"], "sleep"], None])
def test_commands_must_return_a_list_of_commands(commands: object) -> None:
    with pytest.raises(ContractError, match=r"Sleeper\.commands returned .*: return a list of commands, each"):
        commands_of(adapter_with_commands(commands), SITE)


def test_invalid_command_argument_is_reported() -> None:
    with pytest.raises(ContractError, match="returned None as a command argument: use a string"):
        commands_of(adapter_with_commands([["sleep", None]]), SITE)
