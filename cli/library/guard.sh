# guard.sh FOLDER COMMAND...: runs the command until standard input closes, as it does when the
# caller ends in any way. Then it removes FOLDER, unless that argument is empty.
folder=$1
shift
# A command in the background would otherwise read /dev/null.
exec 3<&0
"$@" 3<&- &
cloud=$!
{ read -r _ <&3; kill "$cloud"; } >/dev/null 2>&1 &
reader=$!
wait "$cloud"
kill "$reader" 2>/dev/null
wait
[ -z "$folder" ] || rm -rf -- "$folder"
