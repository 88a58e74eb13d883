"""The systems under test: the contract for nodes, and the bundled systems with their planted bugs."""
