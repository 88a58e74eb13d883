"""Orders of operations and of versions, which several checkers use."""
