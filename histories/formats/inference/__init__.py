"""Infers the `Reading` of a file. This is the only place that guesses; each doubt becomes a `Question`."""
