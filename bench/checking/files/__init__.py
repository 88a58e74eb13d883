"""Checks a recorded history, as `splitbrain check` does. Start at check_history.py."""
