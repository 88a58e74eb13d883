"""Reads large JSON and CSV files natively, with a field mapping that is inferred from a representative sample."""
