"""Pairs recorded invocations and completions into the operations of a history."""
