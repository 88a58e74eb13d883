"""Explains a failure by the few steps of its nodes that led to the violation."""
