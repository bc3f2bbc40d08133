#!/bin/bash
# A Kubernetes of one node, in namespaces of its own. It has no route to the outside, and changes nothing of the host.
#
#   kubernetes-node.sh start FOLDER LAYOUT   runs it until it is killed, with the OCI layout as localhost/pileus; then FOLDER/ready exists
#   kubernetes-node.sh run FOLDER COMMAND…   runs a command where kubectl, helm, Services and their names work
#   kubernetes-node.sh clean FOLDER          removes its cgroups
#
# It needs root and cgroups v1. dnsmasq takes the place of CoreDNS, and a loop that of a provisioner of local volumes.
set -euo pipefail
action=$1 folder=$2 address=10.244.0.1
shift 2
export KUBECONFIG=$folder/kubeconfig KUBECACHEDIR=$folder/cache HELM_CACHE_HOME=$folder/cache HELM_CONFIG_HOME=$folder/cache
hierarchies=(blkio cpu cpuacct cpuset devices freezer memory pids systemd)
patiently() { local end=$((SECONDS + 300)); until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || { "$@"; return; }; sleep 1; done; }
serve() { "$@" >"log/$1.log" 2>&1 & }

enter_cgroups() {
  for name in "${hierarchies[@]}"; do
    above=/sys/fs/cgroup/$name$(awk -F: -v name="$name" '$2 == name || $2 == "name=" name { print $3 }' /proc/self/cgroup)
    own=$above/${folder##*/}
    mkdir "$own" && echo "$own" >>"$folder/cgroups"
    [ "$name" != cpuset ] || for file in cpuset.cpus cpuset.mems; do cat "$above/$file" >"$own/$file"; done
    echo $$ >"$own/cgroup.procs"
  done
}

make_machine() {
  hostname node
  ip -batch - <<END
link set lo up
link add cni0 address 02:00:00:00:00:01 up type bridge
address add $address/24 dev cni0
route add 10.96.0.0/24 dev cni0
END
  umount --recursive --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs cgroups /sys/fs/cgroup
  for name in "${hierarchies[@]}"; do
    [ "$name" = systemd ] && options=none,name=systemd || options=$name
    mount --mkdir -t cgroup -o "$options" cgroup "/sys/fs/cgroup/$name"
  done
  echo "nameserver $address" >resolv.conf
  mount -t tmpfs run /run
  for pair in lib:/var/lib log:/var/log resolv.conf:/etc/resolv.conf; do mount --bind "${pair%:*}" "${pair#*:}"; done
  # The kubelet would set these for the whole kernel.
  for path in /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}; do
    cat "$path" >"lib/${path##*/}"
    mount --bind "lib/${path##*/}" "$path"
  done
  mount --make-rshared /
}

write_configuration() {
  openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=node -addext "subjectAltName=IP:$address,IP:10.96.0.1" -keyout node.key -out node.crt 2>/dev/null
  token=$(cat /proc/sys/kernel/random/uuid)
  echo "$token,admin,admin,system:masters" >tokens.csv
  kubectl config set-cluster node --server "https://$address:6443" --certificate-authority "$folder/node.crt"
  kubectl config set-credentials admin --token "$token"
  kubectl config set-context node --cluster node --user admin
  kubectl config use-context node
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/sandbox:1"
restrict_oom_score_adj = true
device_ownership_from_security_context = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "$folder/cni"
END
  jq -n '{cniVersion: "0.4.0", name: "pods", plugins: [{type: "bridge", bridge: "cni0", isDefaultGateway: true, hairpinMode: true,
    ipam: {type: "host-local", subnet: "10.244.0.0/24"}}]}' >cni/pods.conflist
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDomain: cluster.local
clusterDNS: [$address]
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
makeIPTablesUtilChains: false
volumePluginDir: $folder/plugins
imageGCHighThresholdPercent: 100
evictionHard: { nodefs.available: 1Gi }
END
}

import_images() {
  gcc -static -include unistd.h -x c -o sandbox.bin - <<<'int main(void) { for (;;) pause(); }'
  umoci init --layout sandbox
  umoci new --image sandbox:1
  umoci insert --image sandbox:1 sandbox.bin /sandbox
  umoci config --image sandbox:1 --config.entrypoint /sandbox
  tar -cC sandbox . | ctr --namespace k8s.io images import --base-name localhost/sandbox -
  tar -cC "$1" . | ctr --namespace k8s.io images import --base-name localhost/pileus -
}

api() { curl -fsS --noproxy '*' --cacert node.crt -H "Authorization: Bearer $token" "https://$address:6443/$1" "${@:2}"; }

publish_names() {
  {
    api api/v1/services | jq -r '.items[] | select(.spec.clusterIP != "None")
      | "\(.spec.clusterIP) \(.metadata.name).\(.metadata.namespace).svc.cluster.local"'
    api apis/discovery.k8s.io/v1/endpointslices | jq -r '.items[] | .metadata as $of | .endpoints[]? | select(.hostname and .conditions.ready)
      | "\(.addresses[0]) \(.hostname).\($of.labels["kubernetes.io/service-name"]).\($of.namespace).svc.cluster.local"'
  } >hosts.next
  cmp -s hosts.next hosts || { mv hosts.next hosts && pkill -HUP dnsmasq; }
}

provide_volumes() {
  api api/v1/persistentvolumeclaims | jq -c '.items[] | select(.spec.storageClassName == null) | .metadata | {namespace, name, uid}' | while read -r claim; do
    path=$folder/volumes/$(jq -r .uid <<<"$claim")
    mkdir "$path" 2>/dev/null || continue
    jq --arg path "$path" '{apiVersion: "v1", kind: "PersistentVolume", metadata: {name: "local-\(.uid)"}, spec: {claimRef: ., local: {path: $path},
      capacity: {storage: "1Ti"}, accessModes: ["ReadWriteOnce"],
      nodeAffinity: {required: {nodeSelectorTerms: [{matchFields: [{key: "metadata.name", operator: "In", values: ["node"]}]}]}}}}' <<<"$claim" |
      api api/v1/persistentvolumes --json @- >/dev/null
  done
}

case $action in
  start)
    mkdir -p "$folder"/{cni,lib,log,volumes}
    enter_cgroups
    echo $$ >"$folder/pid"
    exec unshare --cgroup --ipc --mount --net --pid --uts --mount-proc --kill-child "$0" boot "$folder" "$1"
    ;;
  boot)
    # It remounts /sys and /run, so it runs only as the first process of its namespaces.
    [ $$ = 1 ]
    cd "$folder"
    make_machine
    write_configuration
    touch hosts
    serve dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --no-resolv --no-hosts --local=/#/ --addn-hosts="$folder/hosts"
    serve containerd --config containerd.toml
    serve etcd --data-dir etcd --unsafe-no-fsync
    serve kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address --service-cluster-ip-range 10.96.0.0/24 \
      --tls-cert-file node.crt --tls-private-key-file node.key --token-auth-file tokens.csv --authorization-mode RBAC \
      --service-account-issuer https://node --service-account-key-file node.key --service-account-signing-key-file node.key \
      --kubelet-preferred-address-types InternalIP --allow-privileged --watch-cache=false
    patiently ctr version
    import_images "$1"
    patiently api readyz
    alone=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0)
    serve kube-controller-manager "${alone[@]}" --root-ca-file node.crt --flex-volume-plugin-dir plugins
    serve kube-scheduler "${alone[@]}"
    serve kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $address
    patiently kubectl wait --for condition=Ready node/node
    serve kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr 10.244.0.0/24 --conntrack-max-per-core 0 --oom-score-adj 0
    kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
    touch ready
    while sleep 2; do { publish_names && provide_volumes; } || echo 'the API server did not answer' >&2; done
    ;;
  run) exec nsenter --all --target "$(pgrep --parent "$(cat "$folder/pid")")" -- "$@" ;;
  clean) while read -r group; do patiently find "$group" -depth -type d -delete; done <"$folder/cgroups" ;;
esac
