"""Quick checkers for one type of data each, such as sets and counters. They find faults, and do not search."""
