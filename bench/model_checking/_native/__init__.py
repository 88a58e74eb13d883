"""The breadth-first search in C++. Its twin in Python is ../breadth_first.py."""
