"""The tracer in C++."""
