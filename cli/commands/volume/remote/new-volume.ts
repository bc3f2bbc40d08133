/** Creates a volume through the volume API. A volume whose creation fails is deleted. */
import Type from 'typebox';
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import { gib } from '#common/volume-client/volume-api';
import type { RemoteVolumes } from './remote-volumes.ts';

export interface NewVolume {
  readonly name: string;
  /** In bytes. The size is rounded up to whole GiB. */
  readonly size?: number | undefined;
  readonly image?: string | undefined;
  /** The fields of the request that name a volume or a snapshot. */
  readonly source?: object;
  readonly hints: object;
  readonly schedule?: string | undefined;
}

const optionalNumber = Type.Optional(Type.Union([Type.Number(), Type.Null()]));
const image = Type.Object({
  id: Type.String(),
  name: Type.Union([Type.String(), Type.Null()]),
  owner: Type.Union([Type.String(), Type.Null()]),
  min_disk: Type.Number(),
  size: optionalNumber,
  virtual_size: optionalNumber,
});

/** Returns the volume's ID. `fill` runs on the new volume. */
export async function createVolume(
  cloud: RemoteVolumes,
  { name, size, image, source, hints, schedule }: NewVolume,
  fill?: (id: string) => Promise<void>,
): Promise<string> {
  if (size === undefined && source === undefined && image === undefined)
    throw new Failure('invalid', 'bad-arguments', 'An empty volume needs a size. Add --size');
  const from = image === undefined ? source : await imageSource(cloud, image);
  const reply = await cloud.api.send('POST', 'volumes', {
    volume: { name, ...from, ...(size !== undefined && { size: Math.ceil(size / gib) }) },
    'OS-SCH-HNT:scheduler_hints': { 'pileus:unique-name': true, ...hints },
  });
  const id = String(Object(reply).volume.id);
  const created = await cloud.settled(id);
  try {
    if (created?.status !== 'available') {
      const [{ user_message: cause = 'it was deleted' } = {}] = await cloud.messagesOf(id);
      throw new Failure(
        'conflict',
        'operation-failed',
        `Volume ${name} could not be created: ${cause}`,
      );
    }
    await fill?.(id);
    if (schedule !== undefined) await cloud.api.setSchedule(id, schedule);
  } catch (error) {
    await cloud.api.delete('volume', id);
    throw error;
  }
  return id;
}

async function imageSource({ session }: RemoteVolumes, idOrName: string) {
  const all = await session.list('image/v2/images', 'images', image);
  const match = findOnlyMatch(
    all.map((one) => ({ ...one, name: one.name ?? '' })),
    {
      kind: 'image',
      idOrName,
      describe: ({ owner }) => `of project ${owner}`,
      ranks: [({ owner }) => owner === session.project.id],
    },
  );
  const message = `There is no image ${idOrName}. List the images with: openstack image list`;
  if (match === undefined) throw new Failure('missing', 'source-missing', message);
  const neededGib = Math.ceil((match.virtual_size ?? match.size ?? 1) / gib);
  return { imageRef: match.id, size: Math.max(neededGib, match.min_disk) };
}
