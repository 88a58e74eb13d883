from collections.abc import Mapping
from typing import Any

def twins(
    classes: Mapping[str, type],
    methods: Mapping[str, Any],
    scheduler: dict[str, Any],
    interpreter: dict[str, Any],
    endpoints: dict[str, Any],
    /,
) -> dict[str, Any]: ...
