"""Finds, confirms and names the few operations that prove that a history is not linearizable."""
