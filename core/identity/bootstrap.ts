/**
 * The first start: creates the default domain, standard projects and roles, and an administrator.
 */
import { dirname } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  type Disk,
  Failure,
  isFailure,
  type Random,
  randomSecret,
  readWhole,
  replaceWhole,
} from '#common';
import { findRow, insertRows, updateRows } from '#core/state';
import type { IdentityCore, Tx } from './core.ts';
import { pendingHash } from './passwords.ts';
import type { ProjectSummary } from './project-summaries.ts';
import { insertUser } from './resources/actors/users.ts';
import { insertKeyPair, newKeyPair } from './resources/credentials/credentials.ts';
import { defaultDomainId, findDomain, insertDomain } from './resources/projects/domain-rows.ts';
import {
  insertProject,
  projectRow,
  projects as projectRows,
} from './resources/projects/project-rows.ts';
import { insertRole } from './resources/roles/roles.ts';
import type { AssignmentRow } from './tables.ts';

const Text = Type.String({ minLength: 1 });
const AdminFile = Type.Object({
  format: Type.Literal('pileus-admin'),
  version: Type.Literal(1),
  username: Text,
  password: Text,
  project: Text,
  domain: Text,
  accessKey: Text,
  secretKey: Text,
  /** The SHA-256 of each password and secret key that a member's environment has set. */
  applied: Type.Optional(Type.Array(Text)),
  /** The SHA-256 of each password and secret key that a removed member knew. */
  exposed: Type.Optional(Type.Array(Text)),
});
export type AdminCredentials = Readonly<Omit<Static<typeof AdminFile>, 'format' | 'version'>>;

/** The URL may contain `%(project_id)s`. */
export interface CatalogEntry {
  readonly type: string;
  readonly name: string;
  readonly description?: string;
  readonly url: string;
}

export const defaultDomainName = 'Default';

/** Strongest first; each implies the next. */
const roleChain = ['admin', 'manager', 'member', 'reader'] as const;
const projects = [
  { name: 'admin', description: 'The administrators of this cloud.' },
  { name: 'service', description: 'The services of this cloud.' },
  { name: 'demo', description: 'A project to try things in.' },
] as const;

/** Writes the file before the bootstrap, so that a crash cannot lose the admin's password. */
export async function ensureAdminCredentials(
  disk: Disk,
  path: string,
  random: Random,
  chosen: Partial<AdminCredentials> = {},
): Promise<AdminCredentials> {
  if (await disk.exists(path)) {
    // The process that wrote the file may have been killed before syncing the directory.
    await disk.syncDirectory(dirname(path));
    return parseAdmin(await readWhole(disk, path, 65_536), path);
  }
  const pair = newKeyPair(random);
  const admin: AdminCredentials = {
    username: 'admin',
    password: randomSecret(random, 18),
    project: 'admin',
    domain: defaultDomainName,
    ...pair,
    ...chosen,
  };
  await writeAdminCredentials(disk, path, admin);
  return admin;
}

export async function writeAdminCredentials(
  disk: Disk,
  path: string,
  admin: AdminCredentials,
): Promise<void> {
  const document = { format: 'pileus-admin', version: 1, ...admin };
  await replaceWhole(disk, path, Buffer.from(`${JSON.stringify(document, null, 2)}\n`));
}

function parseAdmin(content: Buffer, path: string): AdminCredentials {
  const refuse = (why: string, cause?: unknown) =>
    new Failure(
      'corrupt',
      'admin-file-damaged',
      `The administrator's credentials file is damaged (${why}). Restore it from a backup`,
      {
        facts: { path },
        cause,
      },
    );
  let value: unknown;
  try {
    value = JSON.parse(content.toString('utf8'));
  } catch (error) {
    throw refuse('not JSON', error);
  }
  if (!Value.Check(AdminFile, value)) throw refuse('unknown format, or a field is missing');
  const { username, password, project, domain, accessKey, secretKey, applied, exposed } = value;
  const digests = { ...(applied && { applied }), ...(exposed && { exposed }) };
  return { username, password, project, domain, accessKey, secretKey, ...digests };
}

/**
 * Initializes an empty database and returns true; never changes an initialized database. `former`
 * are the projects of a lost database, which keep their IDs and get the new administrator.
 */
export async function bootstrap(
  core: IdentityCore,
  admin: AdminCredentials,
  former: readonly ProjectSummary[] = [],
): Promise<boolean> {
  if ((await findDomain(core.db, defaultDomainId)) !== undefined) return false;
  try {
    await core.change((transaction) => fill(core, transaction, { admin, former }));
    return true;
  } catch (error) {
    // Another control plane bootstrapped first.
    if (isFailure(error, 'conflict')) return false;
    throw error;
  }
}

/** Replaces the placeholder that `bootstrap` stored, if it is still there, and returns the hash. */
export async function hashFirstPassword(
  core: IdentityCore,
  password: string,
): Promise<string | undefined> {
  const pending = { hash: pendingHash };
  if ((await findRow(core.db, 'identity_password', pending)) === undefined) return undefined;
  const hash = await core.passwords.hash(password);
  await core.change((transaction) =>
    updateRows(transaction, 'identity_password', pending, { hash }),
  );
  return hash;
}

async function fill(
  core: IdentityCore,
  transaction: Tx,
  { admin, former }: { admin: AdminCredentials; former: readonly ProjectSummary[] },
): Promise<void> {
  await insertDomain(core, transaction, { id: defaultDomainId, name: admin.domain });
  const roleIds = new Map<string, string>();
  for (const name of [...roleChain, 'service'])
    roleIds.set(name, (await insertRole(core, transaction, { name })).id);
  for (const [at, prior] of roleChain.entries()) {
    const implied = roleIds.get(roleChain[at + 1] ?? '');
    const priorId = roleIds.get(prior);
    if (implied === undefined || priorId === undefined) continue;
    await insertRows(transaction, 'identity_implied_role', {
      prior_role_id: priorId,
      implied_role_id: implied,
    });
  }
  const projectIds = await insertFormer(core, transaction, former);
  for (const project of projects) {
    if (projectIds.has(project.name)) continue;
    const row = await insertProject(core, transaction, { ...project, domainId: defaultDomainId });
    projectIds.set(project.name, row.id);
  }
  const adminProjectId = projectIds.get(admin.project);
  const roleId = roleIds.get('admin');
  if (adminProjectId === undefined || roleId === undefined)
    throw new Failure(
      'bug',
      'bootstrap-incomplete',
      "The administrator's project or role was not created. Set project to admin in secrets/admin.json",
    );
  const user = await insertUser(core, transaction, {
    name: admin.username,
    domainId: defaultDomainId,
    passwordHash: pendingHash,
    defaultProjectId: adminProjectId,
  });
  const grant = { actor_type: 'user', actor_id: user.id, role_id: roleId, inherited: 0 } as const;
  for (const [name, target_id] of projectIds)
    if (name !== 'service')
      await insertRows(transaction, 'identity_assignment', {
        ...grant,
        target_type: 'project',
        target_id,
      });
  const grants: AssignmentRow[] = [
    { ...grant, target_type: 'domain', target_id: defaultDomainId },
    { ...grant, target_type: 'system', target_id: 'system' },
  ];
  await insertRows(transaction, 'identity_assignment', grants);
  await insertKeyPair(core, transaction, { userId: user.id, projectId: adminProjectId }, admin);
}

/**
 * Returns the projects' IDs by name. The records may be of different times, so names can repeat.
 */
async function insertFormer(
  core: IdentityCore,
  transaction: Tx,
  former: readonly ProjectSummary[],
) {
  const ids = new Map<string, string>();
  for (const { id, name: wanted, isOpen } of former) {
    const name = ids.has(wanted.toLowerCase()) ? `recovered-${id}` : wanted;
    const enabled = isOpen || name === 'admin';
    const row = await projectRow(core, transaction, { name, enabled, domainId: defaultDomainId });
    await projectRows.insert(transaction, { ...row, id }, name);
    ids.set(name.toLowerCase(), id);
  }
  return ids;
}

/** Updates the endpoints of the built-in services. Endpoints that operators registered are kept. */
export async function publishCatalog(
  core: IdentityCore,
  entries: readonly CatalogEntry[],
): Promise<void> {
  if (await isPublished(core, entries)) return;
  await core.change(async (transaction) => {
    await transaction
      .insertInto('identity_region')
      .values({ id: core.formerNames.region, description: '', parent_region_id: null, extra: '{}' })
      .onConflict((conflict) => conflict.doNothing())
      .execute();
    for (const entry of entries) await publish(core, transaction, entry);
  });
}

const faces = ['public', 'internal', 'admin'] as const;

async function publish(core: IdentityCore, transaction: Tx, entry: CatalogEntry): Promise<void> {
  const known = await findRow(
    transaction,
    'identity_service',
    { type: entry.type, name: entry.name },
    ['id'],
  );
  const serviceId = known?.id ?? core.newId();
  if (known === undefined) {
    const { type, name, description = null } = entry;
    await insertRows(transaction, 'identity_service', {
      id: serviceId,
      type,
      name,
      description,
      enabled: 1,
      extra: '{}',
    });
  }
  for (const face of faces) {
    const changed = await transaction
      .updateTable('identity_endpoint')
      .set({ url: entry.url })
      .where('service_id', '=', serviceId)
      .where('interface', '=', face)
      .where('region_id', '=', core.formerNames.region)
      .executeTakeFirst();
    if (changed.numUpdatedRows > 0n) continue;
    await insertRows(transaction, 'identity_endpoint', {
      id: core.newId(),
      service_id: serviceId,
      interface: face,
      region_id: core.formerNames.region,
      url: entry.url,
      enabled: 1,
      extra: '{}',
    });
  }
}

/** Most starts change nothing, and a change would clear every process's caches. */
async function isPublished(core: IdentityCore, entries: readonly CatalogEntry[]): Promise<boolean> {
  const rows = await core.db
    .selectFrom('identity_endpoint')
    .innerJoin('identity_service', 'identity_service.id', 'identity_endpoint.service_id')
    .select(['type', 'name', 'interface', 'url'])
    .where('region_id', '=', core.formerNames.region)
    .execute();
  return entries.every((entry) =>
    faces.every((face) =>
      rows.some(
        (row) =>
          row.type === entry.type &&
          row.name === entry.name &&
          row.interface === face &&
          row.url === entry.url,
      ),
    ),
  );
}
