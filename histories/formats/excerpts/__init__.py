"""Parts of histories as people paste them, each in a known notation. They are rewritten as records."""
