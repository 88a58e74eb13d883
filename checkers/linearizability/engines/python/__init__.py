"""Python equivalents of the native engines. They give the same verdicts, and run if native code is unavailable."""
