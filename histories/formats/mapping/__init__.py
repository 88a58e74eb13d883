"""Builds a history from records according to a `FieldMapping`. Nothing is guessed here."""
