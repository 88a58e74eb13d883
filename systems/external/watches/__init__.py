"""The part of the workload `watch` that all databases share. Each has its own part in its `watch.py`."""
