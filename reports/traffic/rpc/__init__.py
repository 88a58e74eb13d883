"""Decoders for gob, net/rpc and gRPC. Unlike in `protocols/`, responses may come in any order. Start at streams.py."""
