"""Brief, verbose and plain text output."""
