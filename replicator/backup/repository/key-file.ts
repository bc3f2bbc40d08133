/** The repository's key, encrypted with the passphrase. It is stored twice. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, isFailure, type Random, randomHex, tryParseJson } from '#common';
import { decrypt, encrypt } from '#common/crypto/encrypted-stream';
import { type Access, repositorySecrets } from '../schemas.ts';
import { type BackupTarget, type FileStore, keyNames, placeOf } from './file-store.ts';
import { newerBackup, unlessDamaged } from './repository.ts';
import { unreadableAsDamaged } from './unreadable-files.ts';

const KeyFile = Type.Object({ version: Type.Literal(1), ...repositorySecrets });

interface Place {
  readonly target: BackupTarget;
  readonly store: FileStore;
}

export async function hasRepository(store: FileStore): Promise<boolean> {
  const { has } = unreadableAsDamaged(store);
  for (const name of keyNames) if ((await unlessDamaged(has(name))) !== false) return true;
  return false;
}

export async function unlock(
  { target, store }: Place,
  passphrases: readonly string[],
): Promise<Access> {
  let refusal = new Failure(
    'missing',
    'backup-missing',
    `${placeOf(target)} holds no backups of a cloud. Give the place of \`backup protect\``,
  );
  for (const name of keyNames) {
    try {
      const file = await findFile(store, name);
      if (file === undefined) continue;
      const plain = await buffer(decrypt(Readable.from([file]), ...passphrases));
      const content = tryParseJson(plain.toString());
      if (!Value.Check(KeyFile, content)) throw newerBackup();
      const { id, cloudId, key } = content;
      return { target, id, cloudId, key, keyFile: file.toString('base64') };
    } catch (error) {
      if (!isFailure(error)) throw error;
      refusal = error.code === 'wrong-passphrase' ? wrongPassphrase(target, error) : error;
    }
  }
  throw refusal;
}

function wrongPassphrase(target: BackupTarget, cause: Failure): Failure {
  const when = target.asOfMs === undefined ? '' : ' before the time of --as-of';
  const message = `Wrong passphrase for the backups at ${placeOf(target)}. Enter the one that \`backup protect\` or \`backup passphrase\` set last${when}`;
  return new Failure(cause.kind, cause.code, message, { cause });
}

export async function createRepository(
  { target, store }: Place,
  options: { readonly passphrase: string; readonly cloudId: string; readonly random: Random },
): Promise<Access> {
  const { cloudId, random } = options;
  // Pruning deletes files, and must never meet somebody else's files.
  const [other] = await store.list('');
  if (other !== undefined)
    throw new Failure(
      'conflict',
      'bad-backup-place',
      `${placeOf(target)} holds other files, such as ${other.name}. Choose an unused prefix`,
    );
  const content = { id: randomHex(random, 8), cloudId, key: randomHex(random, 32) };
  const access = { target, ...content, keyFile: await keyFileOf(content, options) };
  await ensureKeyFiles(store, access);
  return access;
}

/** Returns the key file in base64. */
export async function keyFileOf(
  { id, cloudId, key }: Pick<Access, 'id' | 'cloudId' | 'key'>,
  options: { readonly passphrase: string; readonly random: Random },
): Promise<string> {
  const plain = Buffer.from(JSON.stringify({ version: 1, id, cloudId, key }));
  return (await buffer(encrypt(Readable.from([plain]), options))).toString('base64');
}

/** Only for the cloud that writes to the repository. */
export async function ensureKeyFiles(store: FileStore, { keyFile }: Access): Promise<void> {
  const file = Buffer.from(keyFile, 'base64');
  for (const name of keyNames)
    if ((await unlessDamaged(findFile(store, name)))?.equals(file) !== true)
      await store.put(name, [file]);
}

async function findFile(store: FileStore, name: string): Promise<Buffer | undefined> {
  try {
    return await store.get(name);
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
