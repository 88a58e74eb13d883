"""The simulator's loop in C++, behind one binding: the twin of loop.py."""
