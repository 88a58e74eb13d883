"""Traces of systems that are observed from the outside: external programs, applications and real-time runs."""
