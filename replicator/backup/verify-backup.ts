/** `pileus backup verify`: checks one backup now, and reads all of it or a sample. */
import { BackupCheck, type Checking, sampleBytes } from './check-backup.ts';
import { findScrub, markDamage, publishDamage } from './marks.ts';
import { readListing } from './repository/data-files.ts';
import { findWriter } from './repository/writer.ts';
import { addFinding, type Proof } from './schemas.ts';

/** Fills in `proof`, and yields between steps. */
export async function* verifyBackup(opened: Omit<Checking, 'listing' | 'marks' | 'slice'>) {
  const { access, repository, signal, proof } = opened;
  const listing = await readListing(repository);
  const width = proof.isFull ? 1 : Math.min(1, sampleBytes / listing.bytes);
  const from = repository.random.unit() * (1 - width);
  const marks = new Set((await findScrub(opened, access)).marks);
  const slice = { from, to: from + width };
  const check = new BackupCheck({ ...opened, listing, marks, slice }, proof.id);
  yield* check.run();
  const { damage, volumes } = check;
  for (const volume of damage.count === 0 ? volumes.values() : []) {
    const fault = await opened.volumes.compare({ store: repository.volumeStore(), signal }, volume);
    if (fault !== undefined) addFinding(damage, `volume ${volume.name}: ${fault}`);
  }
  Object.assign(proof, { damage, volumes: volumes.size } satisfies Partial<Proof>);
  const own = await opened.records.protection.find();
  const isDecided = damage.count > 0 || proof.isFull;
  if (isDecided && own?.access.id === access.id && (await findWriter(repository)) === own.writer)
    await publishDamage(opened, repository, (ids) =>
      damage.count > 0 ? [...ids, proof.id] : ids.filter((id) => id !== proof.id),
    );
  if (damage.count === 0) return;
  await markDamage(opened, access, undefined);
  await opened.records.protection.update((one) =>
    one?.access.id === access.id && one.newest?.id === proof.id ? { ...one, proof } : one,
  );
}
