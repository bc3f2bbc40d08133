/** Lists the credentials that identity stores, and checks those of the services. */

import {
  type CredentialRecord,
  type CredentialState,
  checkChain,
  keepsRights,
  type ListedCredential,
} from '#common/credentials';
import { findRows } from '#core/state';
import type { IdentityCore } from './core.ts';
import { findLoginUseMs } from './login-uses.ts';
import { describeKeys } from './resources/credentials/key-details.ts';
import type { Resolver } from './rules/context.ts';
import { queryOfParent } from './rules/parents.ts';
import { checkKey, keyPairOf, keyTypes, recordOfKey } from './rules/s3-keys.ts';

export type CredentialFilter = { readonly userId: string } | { readonly projectId: string };

const msOf = (time: string | null | undefined) => (time == null ? undefined : Date.parse(time));
const expiryOf = ({ expires_at_us: us }: { readonly expires_at_us: number | null }) =>
  us !== null && { expiresAtMs: us / 1000 };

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
