"""The C++ implementation of ../breadth_first.py."""
