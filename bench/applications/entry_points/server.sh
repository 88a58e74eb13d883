# Stands for the entry point of a server's image. $1 is the server's name, and $SPLITBRAIN_SERVER its installed program.
name=$1
shift
case "$1" in
"" | -* | *.conf) ;;
"$name" | */"$name") shift ;;
*) exec "$@" ;;
esac
case "$name" in
redis-server | valkey-server) exec "$SPLITBRAIN_SERVER" "$@" --protected-mode no ;; # as their images are built
*) exec "$SPLITBRAIN_SERVER" "$@" ;;
esac
