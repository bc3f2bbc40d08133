/** What is kept of a server in a snapshot of its stack, or when it goes: an image of its root disk. */
import { Failure } from '#common';
import { at, textOf, type ValueMap } from '../../template/value.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';

export async function imageServer(
  thing: Resource,
  isLast = false,
  name = thing.physicalName,
): Promise<Progress> {
  const { physicalId: id, properties, progress } = thing;
  // Where it boots from a volume, the volume's own resource keeps the data. What goes has no other chance.
  if (id === undefined || (at(properties, 'image') === undefined && !isLast)) return done();
  const known = at(progress, 'image');
  if (known === undefined) {
    const answer = await thing.ask({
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
  const image = await thing.ask({
    service: 'image',
    method: 'GET',
    path: `/v2/images/${textOf(known)}`,
  });
  const status = textOf((image && at(image, 'status')) ?? 'gone');
  if (status === 'active') return done();
  if (['gone', 'killed', 'deleted'].includes(status))
    throw new Failure(
      'invalid',
      'resource-in-error',
      `The snapshot image of the server has status ${status}. See \`openstack server event list\` for the cause`,
      {
        worded: true,
      },
    );
  return waiting();
}

/** Its disk is that of the image; everything else is as the template has it. */
export const restoredServer = {
  properties: (properties: ValueMap, kept: ValueMap): ValueMap => {
    const image = at(kept, 'image_id');
    const wants = at(properties, 'image') !== undefined && image !== undefined;
    return wants ? { ...properties, image, image_update_policy: 'REBUILD' } : properties;
  },
};
