/** Row lookups for requests. A row that the caller may not see is reported as missing. */
import type { PolicyTarget } from '#core/api';
import { findRow, sortedRows } from '#core/state';
import { callerOf, isUuid, parameter, type Request } from './caller.ts';
import type { Db, SecretCore, Tx } from './core.ts';
import { missing } from './failures.ts';
import type {
  AclRow,
  ConsumerRow,
  ContainerMemberRow,
  ContainerRow,
  OrderRow,
  SecretRow,
} from './tables.ts';

type Reader = Db | Tx;

/** An expired secret counts as missing. */
export async function findSecret(
  core: SecretCore,
  db: Reader,
  id: string,
): Promise<SecretRow | undefined> {
  const row = await findRow(db, 'secret', { id });
  if (row === undefined) return undefined;
  return row.expires_at_us !== null && row.expires_at_us <= core.nowUs() ? undefined : row;
}

export async function aclOf(db: Reader, ownerId: string): Promise<AclRow | undefined> {
  return await findRow(db, 'secret_acl', { owner_id: ownerId });
}

export const usersOf = (acl: AclRow): readonly string[] => JSON.parse(acl.users_json) as string[];

export async function consumersOf(db: Reader, ownerId: string): Promise<ConsumerRow[]> {
  return await sortedRows(db, 'secret_consumer', { owner_id: ownerId }, ['created_at_us', 'id']);
}

export async function membersOf(db: Reader, containerId: string): Promise<ContainerMemberRow[]> {
  return await sortedRows(db, 'secret_container_member', { container_id: containerId }, [
    'name',
    'secret_id',
  ]);
}

interface Owned {
  readonly id: string;
  readonly project_id: string;
  readonly creator_id: string;
}

/** The policy target of a secret or container. Undefined if the caller may not see it. */
async function accessOf(
  request: Request,
  db: Reader,
  row: Owned,
): Promise<PolicyTarget | undefined> {
  const caller = callerOf(request);
  const acl = await aclOf(db, row.id);
  const reads = acl !== undefined && usersOf(acl).includes(caller.userId);
  const system = caller.credentials.system_scope === 'all';
  if (row.project_id !== caller.projectId && !reads && !system) return undefined;
  return {
    project_id: row.project_id,
    creator_id: row.creator_id,
    read_project_access: acl === undefined || acl.project_access === 1,
    ...(reads ? { read: 'read' } : {}),
  };
}

const noSecret = () => missing('Secret not found.');
export const noContainer = () => missing('Secrets container not found.');

export function secretTarget(core: SecretCore) {
  return async (request: Request): Promise<PolicyTarget> => {
    const row = await secretOf(core, request);
    const secret = await accessOf(request, core.db, row);
    if (secret === undefined) throw noSecret();
    return { target: { secret } };
  };
}

/** For handlers, after the route's `target` has checked that the caller may see the secret. */
export async function secretOf(
  core: SecretCore,
  request: Request,
  db: Reader = core.db,
): Promise<SecretRow> {
  const id = parameter(request, 'secret_id');
  if (!isUuid(id)) throw missing('Not Found. Provided secret id is invalid.');
  const row = await findSecret(core, db, id.toLowerCase());
  if (row === undefined) throw noSecret();
  return row;
}

export function containerTarget(core: SecretCore) {
  return async (request: Request): Promise<PolicyTarget> => {
    const row = await containerOf(core, request);
    const container = await accessOf(request, core.db, row);
    if (container === undefined) throw noContainer();
    return { target: { container } };
  };
}

export async function containerOf(
  core: SecretCore,
  request: Request,
  db: Reader = core.db,
): Promise<ContainerRow> {
  const id = parameter(request, 'container_id');
  if (!isUuid(id)) throw missing('Not Found. Provided container id is invalid.');
  const row = await findRow(db, 'secret_container', { id: id.toLowerCase() });
  if (row === undefined) throw noContainer();
  return row;
}

export function orderTarget(core: SecretCore) {
  return async (request: Request): Promise<PolicyTarget> => {
    const { project_id, creator_id } = await orderOf(core, request);
    return { target: { order: { project_id, creator_id } } };
  };
}

export async function orderOf(
  core: SecretCore,
  request: Request,
  db: Reader = core.db,
): Promise<OrderRow> {
  const row = await findRow(db, 'secret_order', {
    id: parameter(request, 'order_id').toLowerCase(),
  });
  if (row === undefined || row.project_id !== callerOf(request).projectId)
    throw missing('Order not found.');
  return row;
}

/** The ID at the end of a reference. The host is ignored, because proxies may change it. */
export function idOfRef(ref: string, collection: string): string | undefined {
  const match = new RegExp(`(?:^|/)${collection}/([0-9a-fA-F-]{36})/?$`).exec(ref)?.[1];
  return match !== undefined && isUuid(match) ? match.toLowerCase() : undefined;
}
