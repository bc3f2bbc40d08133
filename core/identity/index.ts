/** Authentication and authorization, for other modules and as Keystone's v3 API. */
export { type ApiServer, type ApiServerOptions, startApiServer } from '#core/api';
export type { Account } from './accounts.ts';
export { AtRestCipher, ensureEncryptionKey } from './at-rest-cipher.ts';

export {
  type AdminCredentials,
  type CatalogEntry,
  ensureAdminCredentials,
  writeAdminCredentials,
} from './bootstrap.ts';
export { discover, requestFromProvider } from './federation/provider-requests.ts';
export { authenticatorFor } from './for-services.ts';
export { createIdentity, type Identity } from './identity.ts';
export { identityMigrations } from './migrations/index.ts';
export type { Named, UserKey } from './operator-identity.ts';
export type { ProjectSummary } from './project-summaries.ts';
export { regionId } from './regions/former-names.ts';
export type { RegionLink, RegionView } from './regions/region-link.ts';
export type { IdentityReplication } from './regions/replication.ts';
export type { RevocationLog } from './revocation-log.ts';
export { mayRequest, type ServiceRequest } from './rules/access-rules.ts';
export type { Context } from './rules/context.ts';
export type { KeyPair } from './rules/s3-keys.ts';
export { identitySettings } from './settings.ts';
export type { FormerName } from './tables.ts';
