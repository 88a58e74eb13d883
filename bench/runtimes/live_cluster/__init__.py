"""The runtime for a cluster that is already running. Faults are injected by running other tools' commands."""
