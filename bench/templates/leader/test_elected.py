"""Tests the store in the simulator. Each seed produces different faults."""

import splitbrain


@splitbrain.seeds(10)
def test_the_store_is_linearizable(seed: int) -> None:
    splitbrain.verify(system="elected:system", seed=seed)
