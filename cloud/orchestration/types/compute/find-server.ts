/** Reads a server from the compute service, and interprets its status. */
import { Failure } from '#common';
import { at, isMap, textOf, type ValueMap } from '../../template/value.ts';
import type { Resource } from '../type.ts';

export const compute = { service: 'compute' } as const;

export async function serverOf(
  resource: Resource,
  id = resource.physicalId,
): Promise<ValueMap | undefined> {
  if (id === undefined) return undefined;
  const answer = await resource.ask({
    ...compute,
    method: 'GET',
    path: `/servers/${id}`,
    version: '2.36',
  });
  const server = answer && at(answer, 'server');
  return isMap(server) ? server : undefined;
}

export const isDeleted = (server: ValueMap | undefined): boolean =>
  server === undefined || server.status === 'DELETED' || server.status === 'SOFT_DELETED';

export const isReady = (server: ValueMap, statuses: readonly string[]): boolean =>
  statuses.includes(textOf(at(server, 'status') ?? '')) &&
  at(server, 'OS-EXT-STS:task_state') === null;

export function failed(server: ValueMap): Failure {
  const fault = at(server, 'fault');
  const faultField = (name: string) =>
    textOf((isMap(fault) ? at(fault, name) : undefined) ?? 'Unknown');
  const why = `Went to status ERROR due to "Message: ${faultField('message')}, Code: ${faultField('code')}"`;
  return new Failure('invalid', 'resource-in-error', why, { worded: true });
}

export const gone = () =>
  new Failure(
    'missing',
    'resource-gone',
    'The server no longer exists. Update the stack with --converge to re-create it',
    { worded: true },
  );
