/** The control API: operations, events, the audit trail and cluster administration. */

export type { HostDrainer } from './cloud/hosts.ts';
export type { OperatorCall } from './cloud/operator-calls.ts';
export { auditView, eventView } from './journal.ts';
export { operationView } from './operations.ts';
export type { FindContainers } from './search.ts';
export { type ControlParts, controlService } from './service.ts';
export type { TenantCallName } from './tenants.ts';
export { timeOf } from './views.ts';
