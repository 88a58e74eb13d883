"""Infers what the fields and tokens of a third-party file mean. Only this package guesses.

Each guess is a *rule*: a small function whose docstring shows an example. Rules are listed in constants whose names end
with `RULES`. `tests/histories/rules/MODULE/RULE.*` is a file that is read differently without that rule.

A field is *free* until it is assigned a meaning. To *ask* is to apply the most likely choice and record an `Ambiguity`
with the alternatives. `field_mapping.py` defines *meaning*, *token* and *kind*.
"""
