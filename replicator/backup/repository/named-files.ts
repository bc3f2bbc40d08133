/** The files that a backup names. The files of volumes are only taken from the listing here. */
import { readAhead } from '#common';
import { type Body, chunkFile, chunksOf } from './bodies.ts';
import { listFiles, type StoredFile } from './data-files.ts';
import { describeVersion } from './entries.ts';
import { withCopies } from './index-files.ts';
import { type IndexNode, IndexReader, type OnDamage, orNone } from './index-reader.ts';
import type { Manifest } from './manifests.ts';
import {
  generationOf,
  isVolumeData,
  overheadBytes,
  pathOf,
  type Repository,
  volumesFolder,
} from './repository.ts';

/**
 * `what` is the first thing that needs the file, and `bodies` are the bodies of which the file
 * holds a part.
 */
export type NamedFile = StoredFile & { readonly what: string; readonly bodies?: Body[] };

const inFlightMax = 4;

export const filesOf = ({ file, size, of }: Body): StoredFile[] =>
  of !== undefined
    ? [{ path: pathOf(file), bytes: of }]
    : chunksOf(size).map(({ offset, length }) => ({
        path: pathOf(chunkFile(file, offset)),
        bytes: length + overheadBytes,
      }));

export async function* listedVolumeData({ store }: Repository): AsyncGenerator<NamedFile, void> {
  for await (const page of listFiles(store, volumesFolder))
    for (const { path } of page) if (isVolumeData(path)) yield { path, what: 'a volume' };
}

/** Yields one leaf at a time. It leaves out what the backup shares with its `parent`, if given. */
export async function* namedFiles(
  repository: Repository,
  { control, branches }: Manifest,
  { parent = '', onDamage }: { parent?: string | undefined; onDamage?: OnDamage } = {},
) {
  const index = new IndexReader(repository, branches);
  const isOwn = (file: string) => generationOf(file) > generationOf(parent);
  const ofIndex = ({ files }: IndexNode): NamedFile[] =>
    withCopies(files).map((file) => ({ path: pathOf(file), what: 'the index' }));
  const ofControl = filesOf(control).map((file) => ({ ...file, what: 'the control plane' }));
  yield { files: [...ofControl, ...branches.flatMap(ofIndex)], entries: [] };
  yield* readAhead(index.leaves('', onDamage), { inFlightMax }, async ({ last, files: all }) => {
    const leaf = { last, files: all.filter(isOwn) };
    const entries = await orNone(index.entriesOf(leaf), onDamage);
    const files = new Map<string, NamedFile & { bodies: Body[] }>();
    for (const [key, { body }] of entries)
      if (body !== undefined && isOwn(body.file))
        for (const file of filesOf(body)) {
          const named = files.getOrInsertComputed(file.path, () => ({
            ...file,
            what: describeVersion(key),
            bodies: [],
          }));
          named.bodies.push(body);
        }
    return { files: [...ofIndex(leaf), ...files.values()], entries };
  });
}
