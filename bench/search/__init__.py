"""Search strategies: walks, crash points, random faults and thread suspension. Start at scheduler.py."""
