#!/usr/bin/env bash
# Shows without Splitbrain that DuckDB 0.9.2 loses the commits that follow a torn log record. Exits with 0 if it does.
#   bash benchmarks/databases/duckdb_torn_log.sh PYTHON
set -euo pipefail
python=${1:?pass a Python that has the package duckdb}
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

sql() { # Prints the result, and exits without a checkpoint, as in a crash.
  "$python" -c '
import duckdb, os, sys
connection = duckdb.connect(sys.argv[1])
print(connection.execute(sys.argv[2]).fetchall(), flush=True)
os._exit(0)' "$folder/data.db" "$1"
}

sql 'create table numbers (number int); insert into numbers values (1)' > /dev/null
synced=$(stat --format %s "$folder/data.db.wal")
sql 'insert into numbers values (2)' > /dev/null
truncate --size $((synced + 10)) "$folder/data.db.wal" # A power failure interrupts the second insert.

before=$(sql 'insert into numbers values (3); select * from numbers')
after=$(sql 'select * from numbers')
echo "after the commit: $before"
echo "after a restart:  $after"
[ "$before" != "$after" ]
