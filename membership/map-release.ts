/** Which releases can run with a cluster map. */
import { Failure } from '#common';
import type { ClusterMap } from './cluster-map.ts';
import { isOlder, releaseMismatch, version } from './version.ts';

/** Whether a release follows a ring with fragment tables or doubled partitions. */
export const readsGrownRings = (release: string): boolean => !isOlder(release, '0.7.0');

/** The first release that reads compressed blobs. */
export const compressingRelease = '0.7.0';

/** The first release that reads stored targets of notifications. */
export const storedTargetsRelease = '0.8.0';

/** The first release that notes in a bucket when one of its objects gets a public ACL. */
export const publicAclsRelease = '0.8.0';

/** The oldest release that may run once a rolling upgrade has ended. */
export const currentRelease = '0.8.0';

/** Whether the map refuses every machine that is older than `release`. */
export const admitsOnly = ({ releaseMin }: ClusterMap, release: string): boolean =>
  releaseMin !== undefined && !isOlder(releaseMin, release);

/** The refusal of a machine whose release cannot run in this cluster; undefined if it can. */
export function mapMismatch(
  map: ClusterMap,
  machine: string,
  release: string,
): Failure | undefined {
  const mismatch = releaseMismatch(machine, release);
  if (mismatch !== undefined) return mismatch;
  if (!isOlder(release, map.releaseMin ?? release)) return undefined;
  const message = `${machine} runs release ${release}, which cannot read the data of this cluster. Install ${version} on it`;
  return new Failure('denied', 'other-version', message);
}
