# Runs the data plane (the arguments after the data folder) and restarts it until it is stopped.
# A shell takes 2 MB where Node.js would take 40.
#
# SIGTERM or SIGINT stops the cloud; a second one kills it. The data plane gets SIGUSR2, because a
# terminal or a service manager may have sent it the first signal too. It sends SIGUSR1 when ready.
# A failed first start is not repeated. A later one is, after pauses of up to 15 s, for as long as
# the data folder exists. After exit status 99 this process becomes the launcher again, so a service
# manager does not notice an upgrade.
#
# The data plane locks the folder through descriptor 9, so the lock lasts as long as this process.
exec 9<"$1"
folder=$1
shift
child='' stopping='' pause=''
PILEUS_SUPERVISOR=$$ PILEUS_RESTARTS=0 PILEUS_LAST_STATUS=''
PILEUS_LAUNCH=$(cat /proc/sys/kernel/random/uuid)
export PILEUS_SUPERVISOR PILEUS_RESTARTS PILEUS_LAST_STATUS PILEUS_LAUNCH

# The child may have ended a moment ago.
signal() { [ -z "$child" ] || kill -s "$1" "$child" 2>/dev/null; }
stop() {
  interrupted=yes
  if [ -z "$stopping" ]; then signal USR2; else signal KILL; fi
  stopping=yes
}
trap stop TERM INT
trap 'interrupted=yes pause=0' USR1
# The reader of the output may be gone.
trap : PIPE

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
  [ -z "$stopping" ] || exit "$status"
  if [ "$status" = 99 ]; then
    while [ "$1" != up ]; do shift; done
    unset PILEUS_SUPERVISOR PILEUS_RESTARTS PILEUS_LAST_STATUS
    exec "$PILEUS_LAUNCHER" "$@"
  fi
  [ -n "$pause" ] && [ -e "$folder/pileus.json" ] || exit "$status"
  echo "the data plane ended with status $status and is being restarted" >&2
  # In steps, since the shell handles a signal only between commands.
  waited=0
  while [ "$waited" -lt "$pause" ] && [ -z "$stopping" ]; do
    sleep 1 9<&-
    waited=$((waited + 1))
  done
  PILEUS_LAST_STATUS=$status
  pause=$((pause < 7 ? pause * 2 + 1 : 15)) PILEUS_RESTARTS=$((PILEUS_RESTARTS + 1)) status=''
done
