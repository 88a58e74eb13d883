"""Shows the runs of a directory in a browser."""
