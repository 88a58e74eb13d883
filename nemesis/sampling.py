"""Random sampling for fault schedules: log-uniform numbers and weighted choices."""

import math
from collections.abc import Mapping
from random import Random


def log_uniform(random: Random, low: float, high: float) -> float:
    """Sample a number whose logarithm is uniformly distributed. Both bounds must be positive."""
    return math.exp(random.uniform(math.log(low), math.log(high)))


def weighted[Name](weights: Mapping[Name, int], random: Random) -> Name:
    """Choose a key with a probability proportional to its weight."""
    return random.choices(list(weights), list(weights.values()))[0]
