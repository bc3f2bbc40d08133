/**
 * Ownership checks for adopted resources. Their ids are user input, and an administrator's token
 * reaches every project, so each request first checks the owner.
 */
import { Failure } from '#common';
import { isMap } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import type { SendRequest, ServiceRequest } from '../types/type.ts';

const ownerFields = [
  ...['project_id', 'tenant_id', 'owner'],
  ...['os-vol-tenant-attr:tenant_id', 'os-backup-project-attr:project_id'],
];

export function isForeign(shown: ValueMap | undefined, projectId: string): boolean {
  const [only, second] = Object.values(shown ?? {});
  const view = second === undefined && isMap(only) ? only : (shown ?? {});
  const owner = ownerFields.map((name) => view[name]).find((one) => typeof one === 'string');
  return owner !== undefined && owner !== projectId;
}

const uuid = /^[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$/i;

/** These services bind requests to the project by path or policy, or have no projects. */
const unchecked: ReadonlySet<string> = new Set(['object_store', 'key_manager', 'identity']);

export interface AdoptedResource {
  readonly projectId: string;
  readonly physicalId: string | undefined;
}

/**
 * Sends a request for an adopted resource. A resource of another project is treated as missing, and
 * so is any other foreign resource that the request would change. Reading other resources, such as
 * a shared network, is allowed.
 */
export async function callAsAdopted(
  send: SendRequest,
  request: ServiceRequest,
  { projectId, physicalId }: AdoptedResource,
): Promise<ValueMap | undefined> {
  const { service, method, version } = request;
  const segments = (request.path.split('?', 1)[0] ?? '').split('/');
  const at = segments.findIndex(
    (one) => one === physicalId || (method !== 'GET' && uuid.test(one)),
  );
  if (at === -1 || unchecked.has(service)) return await send(request);
  const path = segments.slice(0, at + 1).join('/');
  const shown = await send({ service, method: 'GET', path, ...(version && { version }) });
  if (!isForeign(shown, projectId))
    return method === 'GET' && path === request.path ? shown : await send(request);
  if (method === 'GET' || method === 'DELETE') return undefined;
  const why = `${segments[at]} belongs to another project, and an adopted resource cannot change it. Remove the resource from the stack`;
  throw new Failure('denied', 'foreign-resource', why, { worded: true });
}
