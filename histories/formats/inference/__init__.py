"""Finds out what the fields and words of another recorder mean. Only this package guesses.

Each guess is a rule: a small function whose docstring shows an example. Rules stand in lists whose names end with
`RULES`. `tests/histories/rules/MODULE/RULE.*` is a file that is read differently without that rule.
"""
