"""Decodes the bytes of a connection into requests and replies, piece by piece. Start at `conversation.py`."""
