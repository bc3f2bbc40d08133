/** The HTTP framework of the OpenStack-compatible services. */
export type { AuditRecord } from '#common/audit/audit-record';
export { tenantOf } from './admission.ts';
export { Creations } from './creations/creations.ts';
export { apiMigrations } from './creations/migrations.ts';
export * from './failures.ts';
export * from './faults.ts';
export type {
  CallForClient,
  ClientRequest,
  InProcessCall,
  InProcessReply,
} from './in-process-calls.ts';
export { sourceOfBody } from './json-body.ts';
export * from './microversions.ts';
export * from './policy.ts';
export type { ApiService, RequestLine } from './request-pipeline.ts';
export * from './resources/caller.ts';
export * from './resources/collection.ts';
export * from './resources/fields.ts';
export * from './resources/listing.ts';
export * from './resources/paging.ts';
export * from './resources/properties.ts';
export * from './resources/query-arguments.ts';
export * from './routes.ts';
export * from './schema.ts';
export * from './server.ts';
export * from './service-core.ts';
export type * from './service-interfaces.ts';
export { type ApiSettings, apiSettings } from './settings.ts';
export * from './soft-delete.ts';
export type { UnavailableService } from './unavailable.ts';
export * from './undo-points.ts';
