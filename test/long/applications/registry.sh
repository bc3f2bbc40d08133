# $1 is the registry's configuration file.
make_bucket registry
make_tree source
umoci init --layout pushed
for tag in kept deleted; do umoci new --image pushed:$tag; done
umoci insert --image pushed:kept source /data
umoci insert --image pushed:deleted source/deep /data

docker-registry serve "$1" > registry.log 2>&1 &
trap "tail -n 3 registry.log; kill $!" EXIT
curl -fsS --retry 60 --retry-delay 1 --retry-connrefused "http://$REGISTRY_HTTP_ADDR/v2/"
image=docker://$REGISTRY_HTTP_ADDR/app
for tag in kept deleted; do skopeo copy --dest-tls-verify=false oci:pushed:$tag "$image:$tag"; done
skopeo delete --tls-verify=false "$image:deleted"
docker-registry garbage-collect "$1" | grep '3 blobs and 0 manifests eligible for deletion'
skopeo copy --src-tls-verify=false "$image:kept" oci:pulled:kept
umoci unpack --image pulled:kept bundle
diff -r source bundle/rootfs/data
# The pull was redirected to a signed URL of the cloud.
grep -q '" 307 ' registry.log
