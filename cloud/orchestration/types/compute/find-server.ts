/** Reads a server from the compute service, and interprets its status. */
import type { Failure } from '#common';
import { at, isMap, mapAt, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { inError } from '../entity.ts';
import type { Resource } from '../type.ts';

export const compute = { service: 'compute' } as const;

export async function serverOf(
  resource: Resource,
  id = resource.physicalId,
): Promise<ValueMap | undefined> {
  if (id === undefined) return undefined;
  const answer = await resource.request({
    ...compute,
    method: 'GET',
    path: `/servers/${id}`,
    version: '2.36',
  });
  return mapAt(answer, 'server');
}

export const isDeleted = (server: ValueMap | undefined): boolean =>
  server === undefined || server.status === 'DELETED' || server.status === 'SOFT_DELETED';

export const isReady = (server: ValueMap, statuses: readonly string[]): boolean =>
  statuses.includes(textOf(at(server, 'status') ?? '')) &&
  at(server, 'OS-EXT-STS:task_state') === null;

export function serverInError(server: ValueMap): Failure {
  const fault = at(server, 'fault');
  const faultField = (name: string) =>
    textOf((isMap(fault) ? at(fault, name) : undefined) ?? 'Unknown');
  const why = `Went to status ERROR due to "Message: ${faultField('message')}, Code: ${faultField('code')}"`;
  return inError(why);
}
