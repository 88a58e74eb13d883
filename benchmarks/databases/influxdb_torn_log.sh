#!/usr/bin/env bash
# Shows without Splitbrain that InfluxDB 1.6.7 loses the writes that follow a torn log record. Exits with 0 if it does.
#   bash benchmarks/databases/influxdb_torn_log.sh INFLUXD
set -euo pipefail
influxd=$(realpath "${1:?pass the path of influxd}")
address=127.0.0.1:18086
folder=$(mktemp -d)
trap 'kill_server; rm -rf "$folder"' EXIT
cd "$folder"

cat > config << END
reporting-disabled = true
bind-address = "127.0.0.1:18088"
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[http]
bind-address = "$address"
END

request() { curl --silent --fail --noproxy '*' "http://$address/$1" "${@:2}"; }
write() { request 'write?db=test' --data "points value=\"$1\""; }
query() { request 'query?db=test' --data "q=$1"; }

start_server() {
  "$influxd" run -config config >> log 2>&1 &
  server=$!
  request ping --retry 30 --retry-delay 1 --retry-connrefused
}

kill_server() { { kill -KILL "$server" && wait "$server"; } 2> /dev/null || true; }

start_server
query 'create database test' > /dev/null
write first
write torn
kill_server
truncate --size -5 wal/test/autogen/*/*.wal

start_server
write acknowledged
before=$(query 'select * from points')
kill_server

start_server
after=$(query 'select * from points')
printf 'before the restart: %s\nafter the restart:  %s\n' "$before" "$after"
[[ $before = *acknowledged* && $after = *first* && $after != *acknowledged* ]]
