"""Real processes on this machine: starts, watches, limits and removes them, and connects them by networks."""
