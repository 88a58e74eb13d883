"""The result of a run as data: its record, its failure and the failure's origin. Start at record.py."""
