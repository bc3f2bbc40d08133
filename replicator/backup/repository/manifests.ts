/** A backup exists once its manifest does, which is written after all the files that it names. */
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { Failure, inParallel } from '#common';
import { BackupSummary, Plan } from '../schemas.ts';
import { Body } from './bodies.ts';
import { IndexNode } from './index-reader.ts';
import { type Repository, unlessDamaged } from './repository.ts';

export const Manifest = Type.Object({
  version: Type.Literal(1),
  summary: BackupSummary,
  plan: Plan,
  /** The only backup whose files this one may share. Empty for none. */
  parent: Type.String(),
  control: Body,
  branches: Type.Array(IndexNode),
});
export type Manifest = Static<typeof Manifest>;

export interface ListedBackup {
  readonly id: string;
  /** Undefined if the manifest is damaged. */
  readonly manifest: Manifest | undefined;
}

const validator = Compile(Manifest);
const folder = 'backups/';
const inFlightMax = 8;

export const manifestPath = (id: string): string => folder + id;

export const readManifest = (repository: Repository, id: string): Promise<Manifest> =>
  repository.readJson(manifestPath(id), validator);

/** The oldest first. */
export async function listBackupIds({ store }: Repository): Promise<string[]> {
  const names = (await store.list(folder)).map(({ name }) => name);
  return names.filter((name) => /^\d{8}-[0-9a-f]{8}$/.test(name)).sort();
}

/** The oldest first. */
export async function listBackups(repository: Repository): Promise<ListedBackup[]> {
  const ids = await listBackupIds(repository);
  const manifests = new Map<string, Manifest | undefined>();
  await inParallel(ids, inFlightMax, async (id) =>
    manifests.set(id, await unlessDamaged(readManifest(repository, id))),
  );
  return ids.map((id) => ({ id, manifest: manifests.get(id) }));
}

export interface BackupChoice {
  readonly id?: string | undefined;
  /** The last backup that had ended by then, and so has no later change. */
  readonly atMs?: number | undefined;
}

/** Without a choice, returns the newest backup's manifest. */
export async function getManifest(
  repository: Repository,
  { id, atMs }: BackupChoice,
): Promise<Manifest> {
  const ids = await listBackupIds(repository);
  let undated: string | undefined;
  for (const one of ids.filter((listed) => listed === (id ?? listed)).reverse()) {
    const reading = readManifest(repository, one);
    if (atMs === undefined) return await reading;
    const manifest = await unlessDamaged(reading);
    if (manifest === undefined) undated = one;
    else if (manifest.summary.finishedUs > atMs * 1000) undated = undefined;
    else if (undated === undefined) return manifest;
    else break;
  }
  if (undated !== undefined) {
    const message = `Backup ${undated} cannot be read, and may be the last one before that time. Try again, or choose one of \`pileus backup list\` with --backup`;
    throw new Failure('corrupt', 'backup-damaged', message);
  }
  const which = id ?? (atMs === undefined ? 'that has finished' : 'that had finished by that time');
  const message = `The target has no backup ${which}. See \`pileus backup list\``;
  throw new Failure('missing', 'backup-missing', message);
}
