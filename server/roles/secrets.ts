/** The key manager: payloads are sealed by the object store's master keys, whose rows lie apart from the database. */
import { authenticatorFor } from '#cloud/identity';
import { createSecrets, type KeyCopies, type MasterKeys, type Secrets } from '#cloud/secret';
import { startWorker, systemClock, type Undo } from '#common';
import type { RoleContext } from './context.ts';
import type { Controller } from './controller.ts';

export interface SecretsParts
  extends Pick<Controller, 'state' | 'operations' | 'quotas' | 'identity'> {
  readonly masterKeys: MasterKeys;
  readonly keyCopies: KeyCopies;
}

const copiesEveryMs = 5_000;

export async function openSecrets(
  parts: SecretsParts,
  context: RoleContext,
  opened: Undo,
): Promise<Secrets> {
  const { state, operations, quotas, identity, masterKeys, keyCopies } = parts;
  const log = context.log.child({ room: 'secret' });
  const secrets = await createSecrets({
    ...{ state, operations, quotas, masterKeys, keyCopies, log },
    settings: context.settings.secret,
    clock: systemClock,
    random: context.random,
    authenticate: authenticatorFor(identity, 'key-manager'),
  });
  const copying = startWorker(secrets.copying, {
    clock: systemClock,
    log,
    restRatio: 1,
    idleMs: copiesEveryMs,
  });
  opened.add(() => copying.stop());
  return secrets;
}
