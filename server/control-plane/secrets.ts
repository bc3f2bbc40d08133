/**
 * Opens the key manager. It encrypts with the object store's master keys, which are stored outside
 * the database.
 */
import { authenticatorFor } from '#core/identity';
import {
  createSecrets,
  type KeyCopies,
  type KeyUsers,
  type MasterKeys,
  type Secrets,
} from '#core/secret';
import type { ServerContext } from '../process/context.ts';
import type { ControlCore } from './core.ts';

export interface SecretsParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'identity'> {
  readonly masterKeys: MasterKeys;
  readonly keyCopies: KeyCopies;
  readonly keyUsers: KeyUsers;
}

export async function openSecrets(parts: SecretsParts, context: ServerContext): Promise<Secrets> {
  const { state, operations, quotas, identity, masterKeys, keyCopies } = parts;
  return await createSecrets({
    state,
    operations,
    quotas,
    masterKeys,
    keyCopies,
    keyUsers: parts.keyUsers,
    settings: context.settings.secret,
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'secret' }),
    authenticate: authenticatorFor(identity, 'key-manager'),
  });
}
