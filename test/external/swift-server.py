"""OpenStack Swift with one replica, in one process: swift-server.py FOLDER PORT.

The proxy listens on PORT and the storage servers on the next three. Memcached is expected on PORT + 4.
"""
import os
import sys
from array import array

import eventlet.wsgi
from swift.common import utils, wsgi
from swift.common.ring import RingData

folder, port = sys.argv[1], int(sys.argv[2])
utils.HASH_PATH_PREFIX = utils.HASH_PATH_SUFFIX = b"test"
utils.eventlet_monkey_patch()
os.makedirs(f"{folder}/devices/d")


def serve(kind, at, filters=()):
    path = f"{folder}/{kind}.conf"
    with open(path, "w") as conf:
        conf.write(f"""[DEFAULT]
swift_dir = {folder}
devices = {folder}/devices
mount_check = false
fallocate_reserve = 0
log_level = CRITICAL
conn_timeout = 60
node_timeout = 60
container_update_timeout = 60
account_autocreate = true
allow_object_versioning = true
memcache_servers = 127.0.0.1:{port + 4}
connect_timeout = 60
pool_timeout = 60
io_timeout = 60
user_test_tester = source-secret .admin
[pipeline:main]
pipeline = {" ".join(filters)} server
[app:server]
use = egg:swift#{kind}
""")
        conf.writelines(f"[filter:{name}]\nuse = egg:swift#{name}\n" for name in filters)
    app = wsgi.loadapp(path)
    listener = eventlet.listen(("127.0.0.1", at))
    return eventlet.spawn(eventlet.wsgi.server, listener, app, protocol=wsgi.SwiftHttpProtocol, log_output=False)


servers = list(enumerate(["account", "container", "object"], port + 1))
for at, kind in servers:
    device = dict(id=0, region=1, zone=1, ip="127.0.0.1", port=at, device="d", weight=1)
    RingData([array("H", [0, 0])], [device], 31).save(f"{folder}/{kind}.ring.gz")
for at, kind in servers:
    serve(kind, at)
pipeline = "catch_errors gatekeeper memcache listing_formats tempauth copy slo dlo versioned_writes symlink"
serve("proxy", port, pipeline.split()).wait()
