/** The event feed and the audit trail. */

export type { ResourceRef } from './audit.ts';
export { type AuditRecord, AuditTrail } from './audit.ts';
export { startAuditForwarding } from './audit-forwarding.ts';
export { type CloudEvent, type EventFilter, Events, type NewEvent } from './events.ts';
export { journalMigrations } from './migrations.ts';
export { startJournalPruning } from './pruning.ts';
export { findProjectName, findResourceName } from './resource-names.ts';
export { type JournalSettings, journalSettings } from './settings.ts';
