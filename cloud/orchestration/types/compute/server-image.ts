/** Images a server's root disk, for a stack snapshot or the `Snapshot` deletion policy. */
import { at, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { inError } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';

export async function imageServer(
  resource: Resource,
  isLast = false,
  name = resource.physicalName,
): Promise<Progress> {
  const { physicalId: id, properties, progress } = resource;
  // A boot volume's own resource saves its data, but a deleted server has no other chance.
  if (id === undefined || (at(properties, 'image') === undefined && !isLast)) return done();
  const known = at(progress, 'image');
  if (known === undefined) {
    const answer = await resource.request({
      service: 'compute',
      method: 'POST',
      path: `/servers/${id}/action`,
      version: '2.45',
      body: { createImage: { name } },
      step: 'createImage',
    });
    const image = textOf((answer && at(answer, 'image_id')) ?? '');
    return waiting({ progress: { image }, data: { kept: { image_id: image } } });
  }
  const image = await resource.get('image', `/v2/images/${textOf(known)}`);
  const status = textOf((image && at(image, 'status')) ?? 'gone');
  if (status === 'active') return done();
  if (['gone', 'killed', 'deleted'].includes(status))
    throw inError(
      `The snapshot image of the server has status ${status}. See \`openstack server event list\` for the cause`,
    );
  return waiting();
}

/** Rebuilds from the snapshot's image. All other properties come from the template. */
export const restoredServer = {
  properties: (properties: ValueMap, saved: ValueMap): ValueMap => {
    const image = at(saved, 'image_id');
    const usesImage = at(properties, 'image') !== undefined && image !== undefined;
    return usesImage ? { ...properties, image, image_update_policy: 'REBUILD' } : properties;
  },
};
