"""Makes a history of records, as a `Reading` says. Nothing is guessed here."""
