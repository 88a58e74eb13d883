# Stands for the entry point of the image postgres, and follows its variables. $SPLITBRAIN_SERVER is the installed program.
set -e
shift
PATH=${SPLITBRAIN_SERVER%/*}:$PATH
export PGDATA="${PGDATA:-/var/lib/postgresql/data}"
case "$1" in
"" | -*) ;;
postgres) shift ;;
*) exec "$@" ;;
esac
for name in POSTGRES_USER POSTGRES_PASSWORD POSTGRES_DB; do
    eval "file=\$${name}_FILE"
    [ -z "$file" ] || export "$name=$(cat "$file")"
done
export POSTGRES_USER="${POSTGRES_USER:-postgres}"
export POSTGRES_DB="${POSTGRES_DB:-$POSTGRES_USER}"
mkdir -p "$PGDATA" /run/postgresql
chmod 700 "$PGDATA"

sql() { psql --quiet --no-psqlrc --set ON_ERROR_STOP=1 --host /run/postgresql --username "$POSTGRES_USER" "$@"; }

if [ ! -s "$PGDATA/PG_VERSION" ]; then
    eval 'initdb --username "$POSTGRES_USER" --auth trust --encoding UTF8' "$POSTGRES_INITDB_ARGS"
    method=${POSTGRES_PASSWORD:+scram-sha-256}
    echo "host all all all ${POSTGRES_HOST_AUTH_METHOD:-${method:-trust}}" >> "$PGDATA/pg_hba.conf"
    printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = '/run/postgresql'" \
        "shared_buffers = 16MB" >> "$PGDATA/postgresql.conf"
    pg_ctl --wait --silent --options "-c listen_addresses=''" start
    [ -z "$POSTGRES_PASSWORD" ] || echo "alter role current_user password :'it'" | sql --set it="$POSTGRES_PASSWORD" postgres
    [ "$POSTGRES_DB" = postgres ] || echo 'create database :"it"' | sql --set it="$POSTGRES_DB" postgres
    for file in /docker-entrypoint-initdb.d/*; do
        case "$file" in
        *.sql) sql --file "$file" "$POSTGRES_DB" ;;
        *.sql.gz) gunzip -c "$file" | sql "$POSTGRES_DB" ;;
        *.sh) if [ -x "$file" ]; then "$file"; else bash "$file"; fi ;;
        esac
    done
    pg_ctl --wait --silent --mode fast stop
fi
# PostgreSQL refuses to start if a fault has left a lock file without a process id. That is not the application's bug.
rm -f "$PGDATA/postmaster.pid" /run/postgresql/.s.PGSQL.*.lock
exec "$SPLITBRAIN_SERVER" "$@"
