"""Texts that hold records: EDN, lines of JSON, tables, logs, and what programs print."""
