"""Search strategies: random faults, crash points, quorum churn and thread suspension. Start at scheduler.py."""
