/** The `federated` attribute of users: their identities at identity providers. */
import type { Db, Tx } from '../../core.ts';
import { badRequest } from '../../failures.ts';
import type { UserRow } from '../../tables.ts';
import { onDuplicate, onForeignKey } from '../removal.ts';

export interface FederatedIdentity {
  readonly idp_id: string;
  readonly protocols: readonly { readonly protocol_id: string; readonly unique_id: string }[];
}

export async function federatedOf(
  db: Db,
  userIds: readonly string[],
): Promise<ReadonlyMap<string, FederatedIdentity[]>> {
  const byUser = new Map<string, FederatedIdentity[]>();
  if (userIds.length === 0) return byUser;
  const rows = await db
    .selectFrom('identity_federated_user')
    .selectAll()
    .where('user_id', 'in', [...userIds])
    .orderBy('idp_id')
    .execute();
  for (const { user_id: id, idp_id, protocol_id, unique_id } of rows) {
    const known = byUser.get(id) ?? [];
    const same = known.find((one) => one.idp_id === idp_id);
    const protocols = [...(same?.protocols ?? []), { protocol_id, unique_id }];
    byUser.set(id, [...known.filter((one) => one !== same), { idp_id, protocols }]);
  }
  return byUser;
}

/** Replaces the user's federated identities, if the request includes them. */
export async function linkFederated(
  transaction: Tx,
  user: Pick<UserRow, 'id' | 'name'>,
  input: readonly FederatedIdentity[] | undefined,
): Promise<void> {
  if (input === undefined) return;
  await transaction.deleteFrom('identity_federated_user').where('user_id', '=', user.id).execute();
  const rows = input.flatMap(({ idp_id, protocols }) =>
    protocols.map((one) => ({ ...one, idp_id, user_id: user.id, display_name: user.name })),
  );
  const missing = () =>
    badRequest(
      'Could not find the identity provider. Register it before creating its federated users.',
    );
  for (const row of rows) {
    await onForeignKey(missing, () =>
      onDuplicate('federated user', row.unique_id, () =>
        transaction.insertInto('identity_federated_user').values(row).execute(),
      ),
    );
  }
}
