"""Reads large JSON, EDN and CSV files natively, with a field mapping that is inferred from a representative sample.

`reader.py` runs the steps: scan the file (`scan.py`), pair its records (`timeline.py`), select a sample
(`selection.py`), run the usual inference on it (`excerpt.py`, `coverage.py`), widen rounded times (`rounding.py`), and
apply the result to all records (`templates.py`, `assembly.py`). If a `require` fails in any step, the slower general
reader takes over.
"""
