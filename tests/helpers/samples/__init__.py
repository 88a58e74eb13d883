"""Histories for tests: made by hand, drawn at random, or cut from others."""
