/** Backs up a volume, for a stack snapshot or the `Snapshot` deletion policy. */
import { at, mapAt, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { inError } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';

const volumes = { service: 'volume', version: 'volume 3.59' } as const;

export async function backUpVolume(resource: Resource): Promise<Progress> {
  const { physicalId, physicalName: name, progress } = resource;
  if (physicalId === undefined) return done();
  const known = at(progress, 'backup');
  if (known === undefined) {
    const answer = await resource.request({
      ...volumes,
      method: 'POST',
      path: '/backups',
      step: 'backup',
      body: { backup: { volume_id: physicalId, name, force: true } },
    });
    const backup = textOf(mapAt(answer, 'backup')?.id ?? '');
    return waiting({ progress: { backup }, data: { kept: { backup_id: backup } } });
  }
  const answer = await resource.request({
    ...volumes,
    method: 'GET',
    path: `/backups/${textOf(known)}`,
  });
  const status = textOf(mapAt(answer, 'backup')?.status ?? 'gone');
  if (status === 'available') return done();
  if (status === 'gone' || status.startsWith('error'))
    throw inError(
      `The backup of the volume is ${status}. See its fail_reason in \`openstack volume backup show\``,
    );
  return waiting();
}

/** The current volume stays until the one from the backup exists. */
export const restoredVolume = {
  replaces: true,
  properties: (
    { image: _, snapshot_id: _snapshot, source_volid: _source, ...rest }: ValueMap,
    saved: ValueMap,
  ): ValueMap => ({ ...rest, backup_id: at(saved, 'backup_id') ?? null }),
} as const;
