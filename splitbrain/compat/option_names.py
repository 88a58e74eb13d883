"""The former names of options, which the command line and campaign files still accept."""

from typing import Final

RENAMED: Final = {"world": "mode", "goal": "fail-on", "configurations": "max-states"}
"""The current name for each former one, without the dashes."""
