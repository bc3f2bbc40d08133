/**
 * The backups that their writer has found damaged. The target has this list, because after the
 * loss of the cloud nothing else tells the operator which backup to avoid.
 */
import { Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { listBackups } from './manifests.ts';
import { type Repository, unlessDamaged } from './repository.ts';

const damageFile = 'damage';
const validator = Compile(
  Type.Object({ version: Type.Literal(1), backups: Type.Array(Type.String()) }),
);

/** The file exists only once there has been damage. */
const readDamage = async (repository: Repository): Promise<readonly string[]> =>
  (await unlessDamaged(repository.readJson(damageFile, validator)))?.backups ?? [];

/** Writes the file only if its content changes. */
export async function updateDamage(
  repository: Repository,
  change: (ids: readonly string[]) => readonly string[],
): Promise<void> {
  const before = await readDamage(repository);
  const backups = [...new Set(change(before))].sort();
  if (backups.join() !== before.join())
    await repository.writeJson(damageFile, { version: 1, backups });
}

/** For `backup list`, oldest first. `known` is damage that may not have reached the target. */
export async function listBackupStates(repository: Repository, known: readonly string[] = []) {
  const damaged = new Set([...known, ...(await readDamage(repository))]);
  return (await listBackups(repository)).map(({ id, manifest }) => ({
    id,
    summary: manifest?.summary,
    isDamaged: manifest === undefined || damaged.has(id),
  }));
}
