"""Writes, finds and reads run directories."""
