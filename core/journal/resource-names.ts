/** The names of resources for audit records, read from the services' tables by primary key. */

import type { State } from '#core/state';
import type { AuditTrail, ResourceRef } from './audit.ts';

type Rows = Record<
  string,
  { readonly id: string; readonly name: string | null; readonly document: string }
>;

const ofProject = 'identity_project';

/** By service, and by the type that `core/api/audit/subject.ts` derives from a path. */
const nameTables: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  identity: {
    project: ofProject,
    domain: ofProject,
    user: 'identity_user',
    group: 'identity_group',
    role: 'identity_role',
    'implied role': 'identity_role',
    service: 'identity_service',
    'application credential': 'identity_application_credential',
    'endpoint group': 'identity_endpoint_group',
  },
  image: { image: 'image_image', member: ofProject },
  volume: {
    volume: 'volume',
    snapshot: 'volume_snapshot',
    backup: 'volume_backup',
    group: 'volume_group',
    consistencygroup: 'volume_group',
    'group snapshot': 'volume_group_snapshot',
    'group type': 'volume_group_type',
    'volume type': 'volume_type',
    'volume transfer': 'volume_transfer',
    'qos spec': 'volume_qos',
    'quota set': ofProject,
    'default type': ofProject,
  },
  compute: {
    server: 'compute_server',
    flavor: 'compute_flavor',
    'server group': 'compute_group',
    'volume attachment': 'volume',
    volume: 'volume',
    image: 'image_image',
    'quota set': ofProject,
  },
  placement: { 'resource provider': 'compute_provider' },
  network: { quota: ofProject },
  balancer: { quota: ofProject },
  secret: { secret: 'secret', container: 'secret_container', 'project quota': ofProject },
  orchestration: { stack: 'stack', snapshot: 'stack_snapshot', 'software config': 'stack_config' },
  alarm: { alarm: 'alarm' },
  billing: { budget: 'billing_budget', credit: 'billing_credit', customer: ofProject },
};

/** These services keep all other resources as JSON in one table. */
const documentTables: Readonly<Record<string, string>> = {
  network: 'network_object',
  balancer: 'balancer_object',
};

export async function findResourceName(
  state: State,
  { service, type, id }: ResourceRef,
): Promise<string | undefined> {
  const db = state.db.$extendTables<Rows>();
  const [table, documents] = [nameTables[service]?.[type], documentTables[service]];
  if (table !== undefined) {
    const row = await db.selectFrom(table).select('name').where('id', '=', id).executeTakeFirst();
    return row?.name || undefined;
  }
  if (documents === undefined) return undefined;
  const query = db.selectFrom(documents).select('document').where('id', '=', id);
  const row = await query.executeTakeFirst();
  const name: unknown = row && Reflect.get(JSON.parse(row.document), 'name');
  return typeof name === 'string' && name !== '' ? name : undefined;
}

/** Only the audit log keeps the name of a deleted project. */
export async function findProjectName(
  state: State,
  audit: AuditTrail,
  id: string,
): Promise<string | undefined> {
  const present = await findResourceName(state, { service: 'identity', type: 'project', id });
  if (present !== undefined) return present;
  const [deletion] = await audit.list({
    action: 'identity:delete_project',
    resource: id,
    failed: false,
    limit: 1,
  });
  return deletion?.resourceName;
}
