/**
 * The CASPaxos acceptor of a row. It is pure, and shared by the disk and in-memory devices. The
 * accepted version never decreases, and nothing older than a promise is accepted after it.
 */
import { compareVersions, noVersion, sameVersion, type Version } from '#wire';

export interface RegisterState {
  readonly accepted: Version | undefined;
  /** The highest promised ballot that no accept has reached yet. */
  readonly promised: Version | undefined;
}

export type AcceptDecision =
  | { readonly decision: 'write' }
  | { readonly decision: 'repeated' }
  | { readonly decision: 'superseded'; readonly by: Version };

const write: AcceptDecision = Object.freeze({ decision: 'write' });
const repeated: AcceptDecision = Object.freeze({ decision: 'repeated' });

/** With `expected`, this is a prepare and an accept in one step, for a row with one replica. */
export function decideAccept(
  state: RegisterState,
  version: Version,
  expected?: Version,
): AcceptDecision {
  const { accepted, promised } = state;
  if (accepted !== undefined) {
    const order = compareVersions(version, accepted);
    // Repeating the acknowledgement is safe, whatever was promised since.
    if (order === 0) return repeated;
    if (order < 0) return { decision: 'superseded', by: newer(accepted, promised) };
  }
  if (expected !== undefined && !sameVersion(accepted ?? noVersion, expected))
    return { decision: 'superseded', by: newer(accepted ?? noVersion, promised) };
  if (promised !== undefined && compareVersions(version, promised) < 0)
    return { decision: 'superseded', by: promised };
  return write;
}

/** Returns the conflicting version, or undefined to promise. A repeated prepare succeeds. */
export function decidePrepare(state: RegisterState, ballot: Version): Version | undefined {
  const { accepted, promised } = state;
  // A ballot that already carried a value must not be prepared for a second one.
  if (accepted !== undefined && compareVersions(ballot, accepted) <= 0)
    return newer(accepted, promised);
  if (promised !== undefined && compareVersions(ballot, promised) < 0) return promised;
  return undefined;
}

/**
 * An unknown row may have had a tombstone that was purged, no newer than `forgottenUs`. That time
 * acts as a promise. Returns the conflicting version, if any. Callers exempt replicated copies.
 */
export function purgeFenceConflict(
  state: RegisterState,
  version: Version,
  forgottenUs: number,
): Version | undefined {
  if (forgottenUs === 0 || state.accepted !== undefined || version.timeUs > forgottenUs)
    return undefined;
  return { timeUs: forgottenUs, coordinator: 0xffffffff };
}

/**
 * A row may be purged only if it has exactly `version`. Returns undefined if it must stay, or else
 * the timestamp that the purge fence must reach to replace its tombstone and its promise (0 for
 * neither).
 *
 * A live row that is purged after a ring change may have a promise whose accept never arrived.
 */
export function decidePurge(
  state: RegisterState,
  version: Version,
  deleted: boolean,
): number | undefined {
  const { accepted, promised } = state;
  if (accepted === undefined || compareVersions(accepted, version) !== 0) return undefined;
  return Math.max(deleted ? version.timeUs : 0, promised?.timeUs ?? 0);
}

function newer(a: Version, b: Version | undefined): Version {
  return b === undefined || compareVersions(a, b) >= 0 ? a : b;
}
