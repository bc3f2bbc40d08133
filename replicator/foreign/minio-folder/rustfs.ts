/** RustFS has MinIO's layout. In a folder that it took over, MinIO's users and rules are stale. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common/failure';

export const holdsRustFsData = (root: string): boolean => fs.existsSync(join(root, '.rustfs.sys'));

export const rustFsRefusal = (root: string): Failure =>
  new Failure(
    'conflict',
    'minio-data',
    `${root} holds RustFS's data (.rustfs.sys), which Pileus cannot read and has left untouched. Keep RustFS running on it, start Pileus on an empty folder or volume, and copy each bucket with pileus bucket import (see docs/operator/import.md)`,
  );
