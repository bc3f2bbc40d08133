/** Replica repair, handoff cleanup, refill, scrubbing and garbage collection. */
export { type CursorStore, memoryCursors } from './cursor.ts';
export type { Irreparable } from './irreparable.ts';
export { type RepairMachine, type RepairService, repairSchemas } from './machines/protocol.ts';
export {
  createReplicator,
  type Replicator,
  type ReplicatorParts,
  type ReplicatorStatus,
} from './replicator.ts';
export { expectedBytesPerSecond, type ReplicatorSettings, replicatorSettings } from './settings.ts';
