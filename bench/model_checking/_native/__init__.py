"""The breadth-first search, in C++."""
