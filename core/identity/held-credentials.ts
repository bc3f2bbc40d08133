/** Lists and hands over the credentials that identity stores, and checks those of the services. */

import { Failure } from '#common';
import {
  type CredentialRecord,
  type CredentialState,
  checkChain,
  keepsRights,
  type ListedCredential,
} from '#common/credentials';
import { findRows, updateRows } from '#core/state';
import type { Db, IdentityCore } from './core.ts';
import { objectIn } from './json-object.ts';
import { findLoginUseMs } from './login-uses.ts';
import type { Named } from './operator-identity.ts';
import { findByAccessKey } from './resources/credentials/credentials.ts';
import { describeKeys } from './resources/credentials/key-details.ts';
import type { Resolver } from './rules/context.ts';
import { queryOfParent } from './rules/parents.ts';
import {
  checkKey,
  keyPairOf,
  keyTypes,
  purposeOf,
  recordOfKey,
  rolesGained,
  secretOf,
} from './rules/s3-keys.ts';

export type CredentialFilter = { readonly userId: string } | { readonly projectId: string };

const msOf = (time: string | null | undefined) => (time == null ? undefined : Date.parse(time));
const expiryOf = ({ expires_at_us: us }: { readonly expires_at_us: number | null }) =>
  us !== null && { expiresAtMs: us / 1000 };

async function getKey(db: Db, accessKey: string) {
  const row = await findByAccessKey(db, accessKey);
  if (row !== undefined) return row;
  throw new Failure('missing', 'key-missing', `The key ${accessKey} was deleted meanwhile`);
}

export class HeldCredentials {
  private readonly core: IdentityCore;
  private readonly contexts: Resolver;

  constructor(core: IdentityCore, contexts: Resolver) {
    this.core = core;
    this.contexts = contexts;
  }

  /** The state of a volume's credential, whose parent must keep a member's rights. */
  stateOf(record: CredentialRecord, project: string): Promise<CredentialState> {
    return this.check(record, (roles) => keepsRights(record, { project, roles }));
  }

  async list(filter: CredentialFilter): Promise<ListedCredential[]> {
    const { db } = this.core;
    const own = 'userId' in filter ? { user_id: filter.userId } : { project_id: filter.projectId };
    const listed = await this.listKeys(own);
    const add = async (credential: Omit<ListedCredential, 'state'>) =>
      listed.push({
        ...credential,
        lastUsedAtMs: await findLoginUseMs(this.core, credential.id),
        state: await this.check(credential.record, () => true),
      });
    for (const row of await findRows(db, 'identity_application_credential', own)) {
      const { id, name, user_id: userId, project_id: projectId } = row;
      const record = { parent: { userId, projectId }, ...expiryOf(row) };
      await add({ kind: 'application-credential', id, name, projectId, record });
    }
    const given = 'userId' in filter ? { trustor_user_id: filter.userId } : own;
    for (const row of await findRows(db, 'identity_trust', given)) {
      const { id, trustor_user_id: userId, project_id: projectId } = row;
      if (projectId === null) continue;
      const record = { parent: { userId, projectId }, ...expiryOf(row) };
      await add({ kind: 'trust', id, projectId, record });
    }
    return listed;
  }

  /** The former user knows the secret, so the key must not become stronger. */
  async checkKeyHolder(accessKey: string, to: Named): Promise<void> {
    const row = await getKey(this.core.db, accessKey);
    const parent = { userId: to.id, projectId: row.project_id ?? '' };
    const gained = await rolesGained(this.core, row, to.id);
    const isActive = (await this.check({ parent }, () => true)) === 'active';
    if (isActive && gained.length === 0) return;
    const cause = isActive
      ? `would gain the roles ${gained.join(', ')} of ${to.name}, and its former user knows the secret`
      : `would stop, because ${to.name} is disabled or has no role in its project`;
    const message = `The key ${accessKey} ${cause}. Choose an enabled user with the same role, or create a new key`;
    throw new Failure('conflict', 'no-role', message);
  }

  /** The key keeps its secret, and gets the rights of its new user. */
  handOverKey(accessKey: string, userId: string): Promise<void> {
    const { core } = this;
    return core.change(async (transaction) => {
      const row = await getKey(transaction, accessKey);
      const blob = JSON.stringify({ ...objectIn(secretOf(core, row)), app_cred_id: null });
      const changes = { user_id: userId, sealed_blob: core.sealer.seal(purposeOf(row.id), blob) };
      await updateRows(transaction, 'identity_credential', { id: row.id }, changes);
    });
  }

  private async check(record: CredentialRecord, suffice: (roles: readonly string[]) => boolean) {
    const chain = await checkChain(record, {
      nowMs: this.core.clock.latestUs() / 1000,
      findHolder: async (parent) => {
        const context = await this.contexts.resolve(queryOfParent(parent));
        return context && suffice(context.roles.map(({ name }) => name)) ? context : undefined;
      },
    });
    return chain.state;
  }

  private async listKeys(filter: { user_id: string } | { project_id: string }) {
    const { core } = this;
    const all = await findRows(core.db, 'identity_credential', filter);
    const rows = all.filter(({ type }) => keyTypes.includes(type));
    const details = await describeKeys(core, rows);
    const listed: ListedCredential[] = [];
    for (const [at, row] of rows.entries()) {
      const pair = keyPairOf(core, row);
      if (pair === undefined) continue;
      const createdAtMs = msOf(details[at]?.created_at);
      const record = { ...recordOfKey(row, pair), ...(createdAtMs && { createdAtMs }) };
      listed.push({
        kind: 's3-key',
        id: pair.accessKey,
        name: details[at]?.name ?? undefined,
        projectId: row.project_id ?? '',
        record,
        state: (await checkKey(core.clock, this.contexts, record)).state,
        lastUsedAtMs: msOf(details[at]?.last_used_at),
      });
    }
    return listed;
  }
}
