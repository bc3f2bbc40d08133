/**
 * One cloud writes to a repository. A restored cloud can take the repository over from its
 * original.
 */
import { Failure, randomHex } from '#common';
import { type Repository, unlessDamaged } from './repository.ts';

const writerFile = 'writer';

/**
 * Returns the writer's ID. A cloud that still holds the target writes nothing: the target may be
 * full.
 */
export async function claimRepository(repository: Repository, known?: string): Promise<string> {
  if (known !== undefined && known === (await findWriter(repository))) return known;
  const writer = randomHex(repository.random, 16);
  await repository.write(writerFile, Buffer.from(writer));
  return writer;
}

export const findWriter = async (repository: Repository): Promise<string | undefined> =>
  (await unlessDamaged(repository.read(writerFile)))?.toString();

export async function checkWriter(repository: Repository, writer: string): Promise<void> {
  const found = await findWriter(repository);
  if (found === writer) return;
  const cause =
    found === undefined
      ? 'The backup target has been emptied or damaged'
      : 'A restored copy of this cloud now writes to the backup target';
  const message = `${cause}. Check it, and run \`pileus backup protect PLACE\` again`;
  throw new Failure('conflict', 'backup-target-changed', message);
}
