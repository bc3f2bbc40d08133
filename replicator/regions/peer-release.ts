/** Joined regions may be one release apart, like machines (decision 101). */
import { Failure } from '#common';

export interface OwnRelease {
  readonly version: string;
  accepts(other: string): boolean;
}

/** Regions name their release since 0.7. From 0.4 to 0.6 they send the very same messages. */
const unannounced = '0.6.0';

export function checkRelease(own: OwnRelease, region: string, announced: unknown): void {
  const theirs = typeof announced === 'string' ? announced : unannounced;
  if (!own.accepts(theirs))
    throw refusal(own, region, announced === undefined ? '0.6 or earlier' : theirs);
}

/** Checks either half of a heartbeat. Release 0.3, the first with regions, has no testimony. */
export function checkHeartbeat(
  own: OwnRelease,
  region: string,
  { release, testimony }: { readonly release?: unknown; readonly testimony?: unknown },
): void {
  if (testimony === undefined) throw refusal(own, region, '0.3');
  checkRelease(own, region, release);
}

function refusal({ version }: OwnRelease, region: string, theirs: string): Failure {
  const message = `Region ${region} runs release ${theirs}, which cannot be joined with ${version}: regions may be one release apart. Upgrade the older region (docs/operator/upgrade.md)`;
  return new Failure('denied', 'other-version', message);
}
