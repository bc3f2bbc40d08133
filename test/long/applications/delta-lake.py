"""Concurrent writers lose no commit. `clients` and `lake` are the files that the manual prints."""
from concurrent.futures import ThreadPoolExecutor

import pyarrow, pyarrow.parquet
from deltalake import CommitProperties, DeltaTable, write_deltalake

from clients import arrow_fs, minio_client, s3
from lake import storage_options

uri = "s3://lake/events"


def append(number):
    retries = CommitProperties(max_commit_retries=100)
    write_deltalake(uri, pyarrow.table({"n": [number]}), mode="append", storage_options=storage_options, commit_properties=retries)


s3.create_bucket(Bucket="lake")
append(0)
with ThreadPoolExecutor(8) as writers:
    list(writers.map(append, range(1, 41)))
table = DeltaTable(uri, storage_options=storage_options)
assert table.version() == 40, table.version()
assert len(DeltaTable(uri, version=10, storage_options=storage_options).file_uris()) == 11
table.optimize.compact()
table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)
[compacted] = minio_client.list_objects(bucket_name="lake", prefix="events/part-")
rows = pyarrow.parquet.read_table(f"lake/{compacted.object_name}", filesystem=arrow_fs)
assert sorted(rows["n"].to_pylist()) == list(range(41))
