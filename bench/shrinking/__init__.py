"""Shrinks a failing test to the faults and operations that its failure needs."""
