"""Atomic implementations of the data types in the manual. As independent oracles, they never import Splitbrain."""
