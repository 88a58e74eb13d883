"""Independent, named random streams derived from one seed."""

import hashlib
import random


def stream(seed: int, *names: str) -> random.Random:
    """Return the random stream for a seed and names, as in `stream(7, "workload", "c0")`.

    The same arguments produce the same sequence in every process, regardless of its hash seed. Drawing from one stream
    never affects another.
    """
    return random.Random(derive(seed, *names))


def derive(seed: int, *names: str) -> int:
    """The 64-bit seed of the stream called `names` under `seed`."""
    text = "\0".join((str(seed), *names))
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=8).digest(), "big")
