"""The search strategies that run narrow and combined walks (bench/runner/walks/)."""
