/** The ring: assigns partitions to devices, and reads and writes ring files. */
export { buildRing } from './builder.ts';
export { buildClusterRing } from './cluster-ring.ts';
export type { RingDevice } from './device.ts';
export { JointRing, type RingView } from './joint-ring.ts';
export { largestGroup, machineOf, redundantDomainsMin } from './machines.ts';
export { measureRing } from './measure.ts';
export { type MovePlan, planMoves } from './moves.ts';
export { type Handoff, Ring, type RingParts } from './placement.ts';
export { decodeRingFile, encodeRingFile } from './ring-file.ts';
export { parseRingSpec, type RingSpec } from './spec.ts';
export { summarizeRing } from './summary.ts';
export { countWaves, nextWave, waveSizeOf } from './waves.ts';
