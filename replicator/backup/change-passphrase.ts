/** Encrypts the repository's key with another passphrase. The key stays, and so does all data. */
import { Failure, messageOf } from '#common';
import type { BackupJob } from './backup-job.ts';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import { notProtected } from './protect.ts';
import { placeOf } from './repository/file-store.ts';
import { ensureKeyFiles, keyFileOf } from './repository/key-file.ts';
import { checkWriter } from './repository/writer.ts';

/** Returns the repository's place. */
export async function changePassphrase(
  parts: CloudParts,
  job: BackupJob,
  passphrase: string,
): Promise<string> {
  const { protection } = parts.records;
  const found = await protection.find();
  if (found === undefined) throw notProtected();
  const repository = openRepository(parts, found.access);
  await checkWriter(repository, found.writer);
  const { random } = parts.objects.internals.context;
  const keyFile = await keyFileOf(found.access, { passphrase, random });
  // The record comes first, because each backup makes the target's key files equal to it.
  await protection.update((present) => {
    if (present?.writer !== found.writer) throw notProtected();
    return { ...present, access: { ...present.access, keyFile } };
  });
  job.interrupt();
  const place = placeOf(found.access.target);
  try {
    await ensureKeyFiles(repository.store, { ...found.access, keyFile });
  } catch (cause) {
    const message = `The new passphrase has not reached ${place}, and takes effect with the next backup. Keep both passphrases until this command succeeds. ${messageOf(cause)}`;
    throw new Failure('unreachable', 'backup-target-away', message, { cause });
  }
  return place;
}
