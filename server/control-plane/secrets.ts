/**
 * Opens the key manager. It encrypts with the object store's data keys, which are stored outside
 * the database.
 */
import { authenticatorFor } from '#core/identity';
import {
  createSecrets,
  type DataKeys,
  type KeyCopies,
  type KeyUsers,
  type Secrets,
} from '#core/secret';
import type { ServerContext } from '../process/context.ts';
import type { ControlCore } from './core.ts';

export interface SecretsParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'identity'> {
  readonly dataKeys: DataKeys;
  readonly keyCopies: KeyCopies;
  readonly keyUsers: KeyUsers;
}

export async function openSecrets(parts: SecretsParts, context: ServerContext): Promise<Secrets> {
  const { state, operations, quotas, identity, dataKeys, keyCopies } = parts;
  return await createSecrets({
    state,
    operations,
    quotas,
    dataKeys,
    keyCopies,
    keyUsers: parts.keyUsers,
    settings: context.settings.secret,
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'secret' }),
    observers: context.observers,
    authenticate: authenticatorFor(identity, 'key-manager'),
  });
}
