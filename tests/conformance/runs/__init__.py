"""Broken systems are never VALID: every workload runs against the same defects, through the real runner."""
