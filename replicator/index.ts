/** Replica repair, handoff cleanup, refill, scrubbing and garbage collection. */
export { type CursorStore, memoryCursors } from './devices/cursor.ts';
export {
  type RepairMachine,
  type RepairService,
  repairSchemas,
} from './devices/machines/protocol.ts';
export type { ReplicatorStatus } from './devices/metrics.ts';
export { createReplicator, type Replicator, type ReplicatorParts } from './devices/replicator.ts';
export { expectedBytesPerSecond, type ReplicatorSettings, replicatorSettings } from './settings.ts';
