"""Runs tests of a system inside a test suite, such as pytest or unittest."""
