/** The volumes of a server are backed up as they were at one instant. */
import { isFailure } from '#common';
import type { CloudParts } from '../cloud-parts.ts';
import type { CloudVolumes } from '../cloud-volumes.ts';
import { addFinding, type BackupSummary } from '../schemas.ts';

type Pinned = Parameters<CloudVolumes['backUp']>[1]['pinned'];
export type PinOf = (volume: { readonly id: string; readonly name: string }) => Pinned;

const pinnedMsOf = ({ startedUs }: BackupSummary): number => Math.floor(startedUs / 1000);

/** Servers that share a volume are one group. A single volume needs no group. */
export async function serverGroups(
  { volumes }: CloudParts,
  excluded: ReadonlySet<string>,
  omit: (what: string) => void,
): Promise<string[][]> {
  // A failed service of the control plane must not stop the backups of the data.
  const servers = await volumes.serverDisks().catch((error: unknown) => {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    omit(`the volumes of each server as of the same instant: ${error.message}`);
    return [];
  });
  const groupOf = new Map<string, string[]>();
  for (const disks of servers) {
    const own = disks.filter((id) => !excluded.has(id));
    const group = [...new Set(own.flatMap((id) => groupOf.get(id) ?? id))];
    for (const id of group) groupOf.set(id, group);
  }
  return [...new Set(groupOf.values())].filter((group) => group.length > 1);
}

/** The volumes of a group that cannot be pinned are still backed up, and named as late. */
export async function pinGroups(
  { volumes, objects }: CloudParts,
  groups: readonly string[][],
  summary: BackupSummary,
): Promise<void> {
  for (const group of groups)
    await volumes.pinTogether(group, pinnedMsOf(summary)).catch((err: unknown) => {
      if (!isFailure(err) || err.kind === 'bug') throw err;
      objects.internals.context.log.warn({ err, group }, 'cannot pin the volumes of a server');
    });
}

export function pinFinder(pinned: readonly string[], summary: BackupSummary): PinOf {
  const ids = new Set(pinned);
  return ({ id, name }) => {
    const text = `volume ${name} as of the same instant as the other volumes of its server`;
    const onLate = () => addFinding(summary.omissions, text);
    return ids.has(id) ? { atMs: pinnedMsOf(summary), onLate } : undefined;
  };
}
