# Runs the data plane (the arguments after the data folder) and restarts it until it is stopped.
# A shell takes 2 MB where Node.js would take 40.
#
# SIGTERM or SIGINT stops the cloud; a second one kills it. The data plane gets SIGUSR2, because a
# terminal or a service manager may have sent it the first signal too. It sends SIGUSR1 when ready.
# A failed first start is not repeated; a later one is, five times in a row. After exit status 99
# this process becomes the launcher again, so a service manager does not notice an upgrade.
#
# The data plane locks the folder through descriptor 9, so the lock lasts as long as this process.
exec 9<"$1"
shift
child='' stopping='' tries=0
PILEUS_SUPERVISOR=$$ PILEUS_RESTARTS=0
PILEUS_LAUNCH=$(cat /proc/sys/kernel/random/uuid)
export PILEUS_SUPERVISOR PILEUS_RESTARTS PILEUS_LAUNCH

# The child may have ended a moment ago.
signal() { [ -z "$child" ] || kill -s "$1" "$child" 2>/dev/null; }
stop() {
  interrupted=yes
  if [ -z "$stopping" ]; then signal USR2; else signal KILL; fi
  stopping=yes
}
trap stop TERM INT
trap 'interrupted=yes tries=5' USR1

while [ -z "$stopping" ]; do
  "$@" &
  child=$!
  [ -z "$stopping" ] || signal USR2
  interrupted=yes
  while [ -n "$interrupted" ]; do
    interrupted=''
    wait "$child" 2>/dev/null
    next=$?
    # 127: the last wait had the status already.
    [ "$next" = 127 ] && [ -n "${status:-}" ] || status=$next
  done
  child=''
  if [ -n "$stopping" ] || [ "$tries" = 0 ]; then exit "$status"; fi
  if [ "$status" = 99 ]; then
    while [ "$1" != up ]; do shift; done
    unset PILEUS_SUPERVISOR PILEUS_RESTARTS
    exec "$PILEUS_LAUNCHER" "$@"
  fi
  echo "the data plane ended with status $status and is being restarted" >&2
  [ "$tries" = 5 ] || sleep 2 9<&-
  tries=$((tries - 1)) PILEUS_RESTARTS=$((PILEUS_RESTARTS + 1)) status=''
done
