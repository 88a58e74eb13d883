"""Renders verdicts, counterexamples and traces for the terminal, HTML pages and notebooks."""
