"""Generated suites for all checkers and workloads: correct systems pass, and broken systems do not."""
