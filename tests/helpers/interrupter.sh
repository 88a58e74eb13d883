#!/bin/sh
# Stands before docker and nsenter on the PATH, and counts the commands that change something. At the command with the
# number $STEP it interrupts the bench in the way $HOW. Its folder has the files `bench` (a pid) and `count`.
here=${0%/*}
real() { PATH=${PATH#*:} "${0##*/}" "$@"; }

case " $* " in
    *" list ruleset "*) real "$@"; exit ;;
    *" kill "* | *" start "* | *" pause "* | *" unpause "* | *" --detach "* | *" rm "* | *"table inet"*) ;;
    *) real "$@"; exit ;;
esac
[ -n "${HOW:-}" ] || { real "$@"; exit; }
number=$(flock "$here/count" sh -c 'echo >>"$0"; wc -l <"$0"' "$here/count")
bench=$(cat "$here/bench")

[ "$HOW" = "lose the connection" ] && [ "$number" -gt "$STEP" ] && exit 255
[ "$number" = "$STEP" ] || { real "$@"; exit; }
case $HOW in
    "press Ctrl-C") kill -s INT "$bench" ;;
    "kill the bench") kill -s KILL "$bench" ;;
    "kill both") kill -s STOP "$bench"; kill -s KILL "$(pgrep -P "$bench" -f cleanup_process)" "$bench" ;;
    "fail after the effect" | "lose the connection") real "$@"; exit 255 ;;
esac
real "$@"
