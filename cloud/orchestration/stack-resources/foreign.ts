/** Ids in adoption data are a user's claim. An administrator's token reaches every project, so each request checks the claim first. */
import { Failure } from '#common';
import { isMap, type ValueMap } from '../template/value.ts';
import type { ServiceRequest } from '../types/type.ts';

type Ask = (request: ServiceRequest) => Promise<ValueMap | undefined>;

const ownerFields = [
  ...['project_id', 'tenant_id', 'owner'],
  ...['os-vol-tenant-attr:tenant_id', 'os-backup-project-attr:project_id'],
];

/** Whether a service's view of a resource, bare or wrapped as in `{"port": …}`, names another project. */
export function isForeign(shown: ValueMap | undefined, projectId: string): boolean {
  const [only, second] = Object.values(shown ?? {});
  const view = second === undefined && isMap(only) ? only : (shown ?? {});
  const owner = ownerFields.map((name) => view[name]).find((one) => typeof one === 'string');
  return owner !== undefined && owner !== projectId;
}

const uuid = /^[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$/i;

/** Their requests are bound to the project by the path or by policy, or their resources have no project. */
const unchecked: ReadonlySet<string> = new Set(['object_store', 'key_manager', 'identity']);

export interface Adopted {
  readonly projectId: string;
  readonly physicalId: string | undefined;
}

/**
 * A request of an adopted resource. If the resource belongs to another project it does not exist for this stack, and neither does anything else of
 * another project that the request would change. Reading other resources, such as a shared network, is allowed.
 */
export async function askAsAdopted(
  ask: Ask,
  request: ServiceRequest,
  { projectId, physicalId }: Adopted,
): Promise<ValueMap | undefined> {
  const { service, method, version } = request;
  const segments = (request.path.split('?', 1)[0] ?? '').split('/');
  const at = segments.findIndex(
    (one) => one === physicalId || (method !== 'GET' && uuid.test(one)),
  );
  if (at === -1 || unchecked.has(service)) return await ask(request);
  const path = segments.slice(0, at + 1).join('/');
  const shown = await ask({ service, method: 'GET', path, ...(version && { version }) });
  if (!isForeign(shown, projectId))
    return method === 'GET' && path === request.path ? shown : await ask(request);
  if (method === 'GET' || method === 'DELETE') return undefined;
  const why = `${segments[at]} belongs to another project, and an adopted resource cannot change it. Remove the resource from the stack`;
  throw new Failure('denied', 'foreign-resource', why, { worded: true });
}
