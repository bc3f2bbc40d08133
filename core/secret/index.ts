/** The key manager (Barbican v1). */
export type { SecretCaller } from './caller.ts';
export type { KeyCopies, KeyUsers } from './core.ts';
export { type DataKeys, PayloadCipher } from './encryption.ts';
export { secretMigrations } from './migrations/index.ts';
export { createSecrets, type Secrets } from './secrets.ts';
export { secretSettings } from './settings.ts';
