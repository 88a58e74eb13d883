"""Files of transactions, and the columns that hold their steps.

`files` chooses the reader. `reader` takes plain files straight into `columns`, with native code. `session_files` and
`dbcop_files` read the formats of other checkers, and `step_objects` rewrites steps for the general reader. `statements`
reads logs of statements, perhaps in SQL, and groups them into transactions. `assembly` fills the columns for
all histories whose file or undecoded steps `reader` did not take.
"""
