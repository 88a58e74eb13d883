"""The cases of each lab, in a module with the name of the lab. A docstring of a case is part of the handout."""
