"""The generator of notations: the habits, records, texts and words of recorders of histories."""
