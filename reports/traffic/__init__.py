"""The data that simulated servers sent and wrote: as text, in excerpts, and along the way of one value."""
