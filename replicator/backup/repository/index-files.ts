/** A file of the index may serve all backups and a whole bucket, so it is stored twice. */
import { inParallel } from '#common';
import { pathOf, type Repository, unlessDamaged, type Validator } from './repository.ts';

const copyOf = (file: string): string => `${file}.1`;

export const withCopies = (files: readonly string[]): string[] => [...files, ...files.map(copyOf)];

/** Returns the file's name. */
export async function writeIndexFile(repository: Repository, generation: string, value: unknown) {
  const file = repository.newFile(generation);
  await inParallel(withCopies([file]), 2, (name) => repository.writeJson(pathOf(name), value));
  return file;
}

/** With `needsBoth`, one damaged copy counts as damage. */
export function indexFileReader(repository: Repository, needsBoth: boolean) {
  return async <T>(file: string, validator: Validator<T>): Promise<T> => {
    const [first, second] = [pathOf(file), pathOf(copyOf(file))];
    const reading = repository.readJson(first, validator);
    if (needsBoth) return (await Promise.all([reading, repository.read(second)]))[0];
    return (await unlessDamaged(reading)) ?? (await repository.readJson(second, validator));
  };
}
