"""The search strategy that runs dense walks (bench/dense/)."""
