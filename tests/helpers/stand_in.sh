#!/bin/sh
# Stands in for kubectl, systemctl, journalctl, cut.sh and mend.sh, by the name that it is called with.
# It acts on the services of compose_project.py. The verb $FAIL fails, and the verb $LIE succeeds without an effect.
cd "$SERVICES" || exit 1
tool=${0##*/}
echo "$tool $*" >>asked
verb=
for word; do
    [ -e "./$word.run" ] && name=$word
    case $word in
        kill | start | logs | delete | up) verb=$word ;;
        STOP) verb=pause ;;
        CONT) verb=unpause ;;
    esac
done
case $tool in
    journalctl) verb=logs ;;
    *.sh) verb=${tool%.sh} ;;
esac
[ "$verb" = "${FAIL:-none}" ] && { echo "cannot $verb: permission denied" >&2; exit 1; }
[ "$verb" = "${LIE:-none}" ] && exit 0

runs() { [ -e "$name.pid" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$name.pid")/status"; }
start() { runs || { setsid sh "$name.run" >>"$name.log" 2>&1 </dev/null & echo $! >"$name.pid"; }; }
end() { kill -s KILL "$(cat "$name.pid")" && flock "$name.run" rm "$name.pid"; }

case $verb in
    up) for file in *.run; do name=${file%.run}; start; done ;;
    start) start ;;
    kill) end ;;
    delete) end && start ;;
    pause) kill -s STOP "$(cat "$name.pid")" ;;
    unpause) grep -q '^State:.T' "/proc/$(cat "$name.pid")/status" && kill -s CONT "$(cat "$name.pid")" ;;
    logs) cat "$name.log" ;;
    cut) touch "$2-$1.cut" ;;
    mend) rm "$2-$1.cut" ;;
    *) echo "unknown command: $tool $*" >&2; exit 125 ;;
esac
