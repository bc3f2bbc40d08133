/** Verification: from what users have stored to its replicas and fragments. */
export type { Names } from './describe.ts';
export type { Counts, Finding, Repair, VerificationStatus } from './findings.ts';
export { declareVerificationMetrics } from './metrics.ts';
export { remainingPlacement } from './remains.ts';
export type { RepairSources, VolumeRepair } from './repair/repairer.ts';
export { Verifier, type VerifierParts, type VerifyPage, type VerifyRequest } from './verifier.ts';
