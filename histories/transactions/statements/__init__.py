"""Reads a log with a record for each statement, and groups the statements into transactions.

    session,op,key,value,start,end          {"txn": 7, "sql": "update t set v = 5 where id = 1", "rows": 1}
    1,begin,,,1,2                           {"txn": 7, "sql": "select * from t where v > 2", "rows": [[1, 5]]}
    1,write,a,5,3,4                         {"txn": 7, "sql": "commit", "error": "could not serialize access"}

`reader` takes these steps in this order:

1. `log` reads the records, `fields` finds what their fields mean, and `calls` pairs requests with their answers.
2. `answers` reads outcomes, counts and results. `named_steps` turns a read or a write into the steps of a transaction.
   `sql_steps` does so for a statement that `sql` has parsed, with the columns that `table` has learned.
3. `sessions` groups the statements, and `uncounted` decides whether changes without a count found their rows.
4. `operations` makes the history. `uncommitted` has the reads of the transactions that did not commit.

Where engines differ, the reader asks one of the `questions`.
"""
