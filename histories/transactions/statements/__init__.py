"""Reads a log with a record for each statement, and groups the statements into transactions.

    session,op,key,value,start,end          {"txn": 7, "sql": "update t set v = 5 where id = 1", "rows": 1}
    1,begin,,,1,2                           {"txn": 7, "sql": "select * from t where v > 2", "rows": [[1, 5]]}
    1,write,a,5,3,4                         {"txn": 7, "sql": "commit", "error": "could not serialize access"}

`reader` takes these steps in this order:

1. `log` reads the records, `fields` finds what their fields mean, and `other_fields` doubts the rest. `calls` has the
   general reader pair requests with their answers, and read their times.
2. `answers` reads outcomes, counts and results, also in `remarks`. `named_steps` turns a read or a write into the steps
   of a transaction, and `sql_steps` does so for SQL:
   * `sql` splits off the constants, and `sql_parser` makes a `query` of the rest. Together they are an `execution`.
   * `table_setup` and `schema` find each `table`, and `results` the rows in each answer.
   * `scopes` and `collations` refuse names and texts that the engine may compare in another way than the checker.
   * `read_steps` and `change_steps` make the steps. Where an answer lacks keys, `possible_rows` may show them.
3. `sessions` groups the statements. `uncounted` decides whether changes without a count found their rows, and
   `computed` finds the values of increments.
4. `operations` makes the history. `uncommitted` has the reads of the transactions that did not commit.

Where engines differ, the reader asks one of the `questions`.
"""
