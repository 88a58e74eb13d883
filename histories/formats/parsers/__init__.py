"""Parsers that turn text into records: EDN, JSON, YAML, tables, logs and printed data structures."""
