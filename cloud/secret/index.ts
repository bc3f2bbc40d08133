/** The key manager (Barbican v1). */
export type { SecretCaller } from './caller.ts';
export { type MasterKeys, PayloadCipher } from './encryption.ts';
export type { KeysForVolumes } from './for-volumes.ts';
export type { KeyCopies, KeyCopy } from './key-copies.ts';
export { secretMigrations } from './migrations/index.ts';
export { createSecrets, type Secrets, type SecretsOptions } from './secrets.ts';
export { type SecretSettings, secretSettings } from './settings.ts';
