/** The entry point of the key manager. */

import type { BackgroundWork } from '#common';
import type { MountableService } from '#core/api';
import { SecretCore, type SecretCoreOptions } from './core.ts';
import { type KeysForVolumes, keysForVolumes } from './for-volumes.ts';
import { staleCopyWork } from './key-copies.ts';
import { ensureStore } from './resources/secret-stores.ts';
import { type Authenticate, secretService } from './service.ts';
import { orderWorkflow } from './workflows/order.ts';

export interface SecretsOptions extends SecretCoreOptions {
  readonly authenticate: Authenticate;
}

export interface Secrets {
  readonly service: MountableService;
  readonly forVolumes: KeysForVolumes;
  /** For services that keep their own copy of a secret. */
  readonly cipher: SecretCore['cipher'];
  /** Brings the copies of volume keys in the storage up to date. */
  readonly copying: BackgroundWork;
}

export async function createSecrets(options: SecretsOptions): Promise<Secrets> {
  const core = new SecretCore(options);
  options.operations.add([orderWorkflow(core)]);
  await ensureStore(core);
  return {
    service: secretService(core, options.authenticate),
    forVolumes: keysForVolumes(core),
    cipher: core.cipher,
    copying: staleCopyWork(core),
  };
}
