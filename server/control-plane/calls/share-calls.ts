/** The operator calls of `pileus share`. */
import { Failure, isFailure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { ShareView } from '#core/volume';
import { ownerOf, type VolumeCallParts } from './find-volume.ts';

const gibOf = (bytes: number): number => Math.ceil(bytes / 2 ** 30);

export function shareCalls(
  parts: Pick<VolumeCallParts, 'records' | 'identity' | 'admin'>,
): Handlers<'share-'> {
  const { shares } = parts.records;
  const summaryOf = async (share: ShareView) => {
    const id = share.project_id;
    return { ...share, project: (await parts.identity.findOwner({ id }))?.name ?? id };
  };
  const onShare = (name: string, acting: Promise<ShareView>) =>
    acting.then(summaryOf, (error: unknown) => {
      if (!isFailure(error) || error.facts.what !== 'Share') throw error;
      const message = `There is no share ${name}. List the shares with pileus share list`;
      throw new Failure('missing', 'no-such-share', message);
    });
  return {
    'share-create': async ({ project, size, ...spec }) => {
      const projectId = await ownerOf(parts, project);
      return await summaryOf(await shares.create({ ...spec, projectId, size: gibOf(size) }));
    },
    'share-list': async ({ project }) =>
      await Promise.all(
        (await shares.list(project && (await ownerOf(parts, project)))).map(summaryOf),
      ),
    'share-show': ({ name }) => onShare(name, shares.show(name)),
    'share-set': ({ name, size, ...change }) =>
      onShare(name, shares.set(name, { ...change, size: size && gibOf(size) })),
    'share-delete': ({ name }) => onShare(name, shares.delete(name)),
  };
}
