/** The key manager (Barbican v1). */
export type { SecretCaller } from './caller.ts';
export type { KeyUsers } from './core.ts';
export { type DataKeys, PayloadCipher } from './encryption.ts';
export type { KeyCopies } from './key-copies.ts';
export { secretMigrations } from './migrations/index.ts';
export { createSecrets, type Secrets } from './secrets.ts';
export { secretSettings } from './settings.ts';
