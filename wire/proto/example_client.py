"""Stores a blob on one device of a storage node and reads it back, with stubs generated from device.proto:

    python -m grpc_tools.protoc -I wire/proto --python_out=. --grpc_python_out=. device.proto
    PYTHONPATH=. python wire/proto/example_client.py HOST:PORT map.json CA.pem CERT.pem CERT.key

Needs grpcio-tools, grpcio-health-checking and grpcio-reflection. Prints what it found as JSON.
"""
import json
import os
import queue
import sys
from pathlib import Path

import device_pb2 as device
import device_pb2_grpc
import grpc
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

SERVICE = 'pileus.storage.v1.Device'


def store_and_read(channel, cluster_map, data):
    requests = queue.Queue()
    batches = device_pb2_grpc.DeviceStub(channel).Exchange(iter(requests.get, None), timeout=60)
    replies = (frame for batch in batches for frame in batch.frame)

    def ask(**fields):
        requests.put(device.Batch(frame=[device.Frame(**fields)]))
        reply = next(replies)
        if reply.HasField('failed'):
            raise RuntimeError(reply.failed.message)
        return reply

    hello = device.Hello(protocol=1, cluster=cluster_map['clusterId'], ring_epoch=cluster_map['epoch'], client='example')
    number = ask(hello=hello).welcome.device[0]
    key = device.BlobKey(id=os.urandom(16), hash=1)
    ask(id=1, device=number, put_blob=device.PutBlob(open=device.OpenBlob(key=key), data=data))
    parts = [ask(id=2, device=number, read_blob=device.ReadBlob(key=key, length=len(data))).blob_part]
    while parts[-1].more:
        parts.append(next(replies).blob_part)
    ask(id=3, device=number, delete_blob=key)
    requests.put(None)
    # The node ends the stream when the client has.
    assert list(replies) == []
    return b''.join(part.data for part in parts)


def main(address, map_file, authority, certificate, key):
    credentials = grpc.ssl_channel_credentials(*(Path(file).read_bytes() for file in (authority, key, certificate)))
    options = [('grpc.ssl_target_name_override', 'node.pileus.internal'), ('grpc.enable_http_proxy', 0)]
    with grpc.secure_channel(address, credentials, options) as channel:
        health = health_pb2_grpc.HealthStub(channel).Check(health_pb2.HealthCheckRequest(service=SERVICE))
        reflection = ProtoReflectionDescriptorDatabase(channel)
        methods = DescriptorPool(reflection).FindServiceByName(SERVICE).methods
        data = os.urandom(700_000)
        print(json.dumps({
            'health': health_pb2.HealthCheckResponse.ServingStatus.Name(health.status),
            'services': sorted(reflection.get_services()),
            'methods': [f'{method.name}({method.input_type.name})' for method in methods],
            'read_back': store_and_read(channel, json.loads(Path(map_file).read_text()), data) == data,
        }))


if __name__ == '__main__':
    main(*sys.argv[1:])
