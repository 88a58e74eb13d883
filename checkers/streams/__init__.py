"""Checkers for streams of messages: logs like Kafka's, watches of changes, and broadcasts."""
