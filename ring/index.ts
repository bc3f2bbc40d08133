/** The ring: assigns partitions to devices, and reads and writes ring files. */
export { type BuildTimes, type BuiltRing, buildRing } from './builder.ts';
export {
  type ClassSurvey,
  devicesOfClass,
  dispersedClasses,
  limitedTo,
  usedClasses,
  withDetectedClasses,
} from './classes.ts';
export { buildClusterRing, rebalanceFully } from './cluster-ring.ts';
export { arrivalsAt, type Entry, withDetours } from './detours.ts';
export {
  classOf,
  type DeviceClasses,
  type DiskClass,
  diskClasses,
  newMark,
  parseDevice,
  type RingDevice,
  removedMark,
} from './device.ts';
export { type FragmentDevice, fragmentFormula, fragmentLot } from './fragment-formula.ts';
export { alignedWith, type Growth, growRing, isGrown } from './growth.ts';
export { halvesOf } from './halves.ts';
export {
  bulkBits,
  bulkHashOf,
  firstBulkHash,
  hashesOfPartition,
  type Partitioning,
  partitionOfHash,
} from './hash-ranges.ts';
export { JointRing, type RingView } from './joint-ring.ts';
export { largestGroup, machineOf, redundantDomainsMin } from './machines.ts';
export { measureRing, type RingMeasures } from './measure.ts';
export {
  type DeviceMoves,
  type MovePlan,
  type Moves,
  noSource,
  planMoves,
} from './moves.ts';
export {
  type FragmentTable,
  firstPartitionOf,
  type Handoff,
  Ring,
  type RingParts,
  tableOf,
} from './placement.ts';
export { type ByteOrder, decodeRingFile, encodeRingFile } from './ring-file.ts';
export { parseRingSpec, type RingSpec } from './spec.ts';
export { type DeviceSummary, type RingSummary, summarizeRing } from './summary.ts';
export { planFragmentMoves, withBalancedTable } from './tables.ts';
export { countWaves, nextWave, type WaveOptions, waveSizeOf } from './waves.ts';
