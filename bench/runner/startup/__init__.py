"""The warm-up, which verifies that a system serves its clients before any fault. Start at warm_up.py."""
