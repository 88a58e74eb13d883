"""Reads a log with one record per statement, and groups the statements into transactions.

    session,op,key,value,start,end          {"txn": 7, "sql": "update t set v = 5 where id = 1", "rows": 1}
    1,begin,,,1,2                           {"txn": 7, "sql": "select * from t where v > 2", "rows": [[1, 5]]}
    1,write,a,5,3,4                         {"txn": 7, "sql": "commit", "error": "could not serialize access"}

A *step* is a `(name, key, value)` read or write within a transaction. A *change* is an insert, update or delete.
`reader` runs these stages in order:

1. `log` reads the records, `fields` infers their field mapping, and `other_fields` asks about unmapped fields. `calls`
   uses the general reader to pair requests with responses and to read their times.
2. `responses` reads outcomes, row counts and results, with help from `remarks`. `named_steps` converts reads and
   writes to steps, and `sql_steps` does so for SQL:

   * `sql` splits off the constants, and `sql_parser` parses the rest as a `query`. Together they are an `execution`.
   * `table_setup` and `schema` determine each `table`, and `results` extracts the rows of each response.
   * `scopes` and `collations` reject names and strings that the engine may compare differently from the checker.
   * `read_steps` and `change_steps` build the steps. If a result lacks keys, `possible_rows` may deduce them.
3. `sessions` groups the statements. `uncounted` decides whether changes without a row count found their rows, and
   `computed` determines the values of increments.
4. `operations` builds the history. `uncommitted` extracts the reads of transactions that did not commit.

Where engines differ, the reader records one of the `ambiguities`.
"""
