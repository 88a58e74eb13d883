"""The store under faults, once for each seed. Some fail until its bug is fixed."""

import splitbrain


@splitbrain.seeds(10)
def test_the_store_is_linearizable(seed: int) -> None:
    splitbrain.verify("tested:system", seed=seed)
