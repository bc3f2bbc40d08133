#!/bin/sh
# quorum-check.sh NAME DOMAIN MEMBERS: fails if a change to a revision with MEMBERS pods could take the quorum.
set -u
name=$1 domain=$2 members=$3
refuse() {
  echo "$* To go on regardless, add --no-hooks." >&2
  echo "After a refused rollback, Helm accepts no upgrade until you roll back to the revision that helm history shows as deployed." >&2
  exit 1
}
ask() { curl --silent --noproxy '*' --max-time 5 "http://$name-$1.$domain:8089/health/$2"; }

if [ "$members" = 1 ]; then
  for pod in 0 1 2; do
    case $(ask $pod joined) in
      *'in no cluster'*) exit 0 ;;
      *'"joined"'*) refuse "$name is a cluster, and one member alone has no quorum. Keep members=3." ;;
    esac
  done
  exit 0
fi

ready=
for pod in 0 1 2; do
  case $(ask $pod joined) in *'"joined":true'*) ready=$ready$pod ;; esac
done
# The rollout begins with pod 2, and waits for it. With fewer than two ready pods there is no quorum to lose.
case $ready in
  12) down=0 ;;
  02) down=1 ;;
  *) exit 0 ;;
esac
refuse "Pod $name-$down is not ready, so restarting another would stop the store. Repair that pod first."
