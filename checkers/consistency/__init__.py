"""Levels below linearizability for single operations: sequential and causal consistency, sessions, staleness."""
