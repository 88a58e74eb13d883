"""The C++ implementation of the hot paths in loop.py."""
