import type { RowValue, StoredRow } from '#quorum';
import type { ContainerListEntry } from '../accounts/account-service.ts';
import type { Container } from '../containers/container-service.ts';
import { JsonRow, jsonRowValue } from './json-row.ts';

/**
 * The epoch is stored among the system fields, which earlier releases preserve when they rewrite
 * the row.
 */
const epochField = 'row-epoch';

export function decodeContainer(account: string, row: StoredRow): Container {
  const values = new JsonRow('c', row.meta);
  const { [epochField]: epoch, ...system } = values.fields('system');
  return {
    account,
    name: row.sort,
    id: values.text('id'),
    createdUs: values.number('createdUs'),
    modifiedUs: values.number('modifiedUs'),
    policy: values.text('policy'),
    shards: values.number('shards'),
    metadata: values.fields('metadata'),
    system,
    ...(epoch === undefined ? {} : { epoch: Number(epoch) }),
    ...(values.has('strictOnly') ? { strictOnly: true } : {}),
    ...(values.has('versioningSinceUs')
      ? { versioningSinceUs: values.number('versioningSinceUs') }
      : {}),
  };
}

/** What a listing shows, without the container's usage. */
export function decodeContainerEntry(row: StoredRow): ContainerListEntry {
  const values = new JsonRow('c', row.meta);
  return {
    name: row.sort,
    createdUs: values.number('createdUs'),
    modifiedUs: values.number('modifiedUs'),
    policy: values.text('policy'),
    objects: 0,
    bytes: 0,
  };
}

/** Whether a deletion in progress has marked the row. */
export function isDeleting(row: StoredRow): boolean {
  return new JsonRow('c', row.meta).number('deleting') === 1;
}

export function encodeContainer(container: Container, deleting: boolean): RowValue {
  const { account: _, name: __, epoch, ...kept } = container;
  const system = epoch === undefined ? kept.system : { ...kept.system, [epochField]: `${epoch}` };
  return jsonRowValue('c', { ...kept, system, deleting: deleting ? 1 : 0 });
}
