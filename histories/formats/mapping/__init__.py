"""Makes a history of records, as a `FieldMapping` says. Nothing is guessed here."""
