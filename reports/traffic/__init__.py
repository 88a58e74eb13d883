"""Decodes, formats and searches the network traffic and file writes of simulated servers."""
