"""The parts that host a node in every world: its context, clock, links and disk."""
