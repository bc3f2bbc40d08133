/** The cluster client: replicated rows and blobs. */

export { absentDevice } from './absent-device.ts';
export * from './blobs/blob-condition.ts';
export { placesOf } from './blobs/blob-places.ts';
export { countJournalsOnce } from './blobs/journal-records.ts';
export { giveAllBack, joinPieces, readPieces } from './blobs/read-stream.ts';
export * from './blobs.ts';
export * from './cluster.ts';
export { Epochs } from './epochs.ts';
export {
  type Code,
  codeOfId,
  fragmentId,
  fragmentOf,
  fragmentsToWrite,
  isFragmentId,
  stemOf,
} from './erasure/code.ts';
export {
  type FragmentPlacementOf,
  fragmentPlacementOfRing,
  ownersOf,
} from './erasure/fragment-owners.ts';
export type { FragmentDevice } from './erasure/fragment-ring.ts';
export { ReedSolomon } from './erasure/reed-solomon.ts';
export { decodeTrailer, encodeTrailer, trailerBytes } from './erasure/trailer.ts';
export { FailureDomains } from './failure-domains.ts';
export type * from './feed/change-feed.ts';
export { FormerHashes } from './former-hashes.ts';
export { KeyHasher } from './key-hash.ts';
export * from './placement.ts';
export { isReclaimingSpace } from './quorum.ts';
export * from './referrers.ts';
export { type RingLike, ringPlacement, stayingPrimaries } from './ring-placement.ts';
export { ReferenceClock } from './rows/held-references.ts';
export { epochInForceOf, InterruptedWrite, isRowFenced } from './rows/row-fences.ts';
export * from './settings.ts';
export * from './tables.ts';
export { waitingDevice } from './waiting-device.ts';
