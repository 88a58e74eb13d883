"""The world of a cluster that already runs, whose faults are commands of other tools."""
