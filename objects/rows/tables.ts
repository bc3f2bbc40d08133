/** Table names and row keys (docs/formats/object-row.md). */
import type { RowRef } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import { rowEpochOf } from '../epochs/row-epoch.ts';

export const objectTable = 'object';
export const versionTable = 'object-version';
export const containerTable = 'container';
export const uploadTable = 'upload';
export const partTable = 'upload-part';
export const fenceTable = 'container-fence';
export const heldTable = 'object-held';

/** The losers of conflicts between regions (docs/formats/replication.md). */
export const conflictRows = { table: heldTable, partition: 'conflicts' };

export function conflictPrefix({ account, name }: Pick<Container, 'account' | 'name'>): string {
  return `${account}/${name}/`;
}

export function accountRef(account: string): RowRef {
  return { table: 'account', partition: account, sort: '' };
}

export function containerRef(account: string, name: string): RowRef {
  return { table: containerTable, partition: account, sort: name };
}

/** A row of the global registry of bucket names. */
export function nameRef(name: string): RowRef {
  return { table: 'bucket-name', partition: name, sort: '' };
}

/** Object rows are addressed by their container's ID; `shards/` maps that to partition keys. */
export function objectRef(container: Container, name: string): RowRef {
  return { table: objectTable, partition: container.id, sort: name, epoch: rowEpochOf(container) };
}

/** A noncurrent version or delete marker. The versions of one name sort together, newest first. */
export function versionRef({ id }: Container, name: string, order: string): RowRef {
  return { table: versionTable, partition: id, sort: `${name}\0${order}` };
}

/** Names contain no NUL, so the uploads of one name sort together, by start time. */
export function uploadSort(name: string, uploadId: string): string {
  return `${name}\0${uploadId}`;
}

export function uploadRef(container: Container, name: string, uploadId: string): RowRef {
  return uploadOf(objectRef(container, name), uploadId);
}

export function uploadOf({ partition, sort }: RowRef, uploadId: string): RowRef {
  return { table: uploadTable, partition, sort: uploadSort(sort, uploadId) };
}

export function partRef(uploadId: string, number: number): RowRef {
  return { table: partTable, partition: uploadId, sort: String(number).padStart(5, '0') };
}

/** After this time, another process may take over a claimed upload. */
export const claimLifeUs = 30_000_000;
