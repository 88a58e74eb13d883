"""An image: its files, and the settings with which its containers start."""

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Image:
    """An image unpacked at `root`, or without `root` a fallback that uses the host's files.

    A fallback may have `copies`, which maps container paths to host paths, and a `server`, the installed program that
    its entry point starts. `origin` completes the sentence "the service runs …". `digest` identifies the image.
    """

    origin: str
    root: str = ""
    digest: str = ""
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    health: tuple[str, ...] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    working_dir: str = ""
    user: str = ""
    ports: tuple[int, ...] = ()
    volumes: tuple[str, ...] = ()
    copies: Mapping[str, str] = field(default_factory=dict)
    server: str = ""
    stop_signal: int = 0  # 0 if the image sets none
    starts_within: float = 0  # the start period of its health check, in seconds
