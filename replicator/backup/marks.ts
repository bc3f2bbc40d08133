/**
 * The damaged files of a target. Any task that finds a damaged file marks it, and no later backup
 * shares a marked file.
 */
import { isFailure } from '#common';
import { newScrub, type Scrub } from './backup-records.ts';
import type { CloudParts } from './cloud-parts.ts';
import { updateDamage } from './repository/damage-file.ts';
import type { Access } from './schemas.ts';

/** With this many marks, none of the existing backups is relied on. */
export const marksMax = 500;

export const findScrub = async ({ records }: Pick<CloudParts, 'records'>, { id }: Access) =>
  (await records.scrub(id).find()) ?? newScrub;

export const updateScrub = (
  { records }: Pick<CloudParts, 'records'>,
  { id }: Access,
  change: (present: Scrub) => Partial<Scrub>,
) => records.scrub(id).update((present = newScrub) => ({ ...present, ...change(present) }));

/** Also makes the scrub determine which backups are affected. Nothing is pruned until then. */
export function markDamage(
  parts: Pick<CloudParts, 'records' | 'objects'>,
  access: Access,
  damage: unknown,
): Promise<void> {
  const file = fileOf(damage);
  return updateScrub(parts, access, ({ marks }) => {
    if (file === undefined) return { checked: '' };
    if (marks.includes(file) || marks.length === marksMax) return {};
    const floodedUs = parts.objects.internals.context.clock.latestUs();
    return {
      marks: [...marks, file],
      checked: '',
      ...(marks.length + 1 === marksMax && { floodedUs }),
    };
  });
}

/** The target may be full or read-only. The next run of the scrub then tries again. */
export async function publishDamage(
  { objects }: Pick<CloudParts, 'objects'>,
  ...update: Parameters<typeof updateDamage>
): Promise<void> {
  await updateDamage(...update).catch((err: unknown) => {
    if (!isFailure(err) || err.kind === 'bug') throw err;
    objects.internals.context.log.warn({ err }, 'could not record damaged backups at the target');
  });
}

const fileOf = (error: unknown): string | undefined =>
  isFailure(error) ? (error.facts.file?.toString() ?? fileOf(error.cause)) : undefined;
