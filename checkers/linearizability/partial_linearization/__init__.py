"""How far the operations of an object can be ordered, for reports. Start at find.py. No verdict depends on it."""
