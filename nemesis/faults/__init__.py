"""The fault types, with a module for each category. Start at fault_type.py."""
