"""Model checking: searches interleavings of messages, timers and restarts in a small deployment for a violation."""
