"""Key-value stores that are declared by a start command and their requests. Start at declare.py."""
