"""Prepares the data and the script of the trace viewer, whose front end is in `static/viewer/`."""
