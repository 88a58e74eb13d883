"""Finds the addresses of containers, and cuts and delays the links between them."""
