"""The search for failures of simulated servers: aimed runs, walks and drawn runs. Start at scheduler.py."""
