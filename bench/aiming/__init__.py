"""The aimed search: it stops simulated servers at the rare steps of their files, and learns from run to run."""
