/**
 * A Swift manifest and its segments are far apart in the order of keys, so a backup reads them at
 * different times. At the end of the backup, each large object is therefore compared with the
 * cloud:
 *
 * 1. Find the present manifest and its segments.
 * 2. Store again those of them that the backup lacks or has in another state.
 * 3. If any of them has changed meanwhile, start again. After a few attempts, name the object as a
 *    failure.
 */
import { Failure, isFailure } from '#common';
import { type Container, type ContainerName, isImporting, isManifest } from '#objects';
import { readContainer } from '#objects/for-replicator';
import {
  bucketId,
  bucketKey,
  describeVersion,
  type Keyed,
  parseObjectKey,
} from '../repository/entries.ts';
import type { Manifest } from '../repository/manifests.ts';
import { addFinding, noFindings } from '../schemas.ts';
import { contentOf, decodeVersion } from '../stored-versions.ts';
import type { Planned } from './batches.ts';
import { bucketItem, versionItems } from './cloud-items.ts';
import { type Change, IndexEditor } from './index-editor.ts';
import { findState, type ObjectName, type Part } from './large-object-state.ts';
import { storeBatch, type Writing } from './store-batch.ts';

type Completing = Writing & { readonly editor: IndexEditor; readonly manifest: Manifest };

const attemptsMax = 3;
const batchNamesMax = 1_000;

export const isLargeObject = ([key, { row, isLatest, isCarried }]: Keyed): boolean =>
  row !== undefined &&
  isLatest === true &&
  !isCarried &&
  isManifest(decodeVersion(parseObjectKey(key).name, row).info);

/**
 * `starts` has a key of each leaf with large objects. The backup's manifest is changed in place.
 */
export async function completeLargeObjects(
  writing: Writing,
  manifest: Manifest,
  starts: readonly string[],
): Promise<void> {
  const editor = new IndexEditor(writing, manifest);
  for (const start of starts) {
    const { value: leaf } = await editor.index.leaves(start).next();
    for (const [key] of (leaf ? await editor.index.entriesOf(leaf) : []).filter(isLargeObject))
      try {
        await complete({ ...writing, editor, manifest }, parseObjectKey(key));
      } catch (error) {
        writing.signal.throwIfAborted();
        if (!isFailure(error) || error.code.startsWith('backup-')) throw error;
        const text = `the segments of ${describeVersion(key)}: ${error.message}`;
        const { summary } = manifest;
        addFinding(summary.failures, text);
        if (error.facts.isOvertaken) summary.overtaken = (summary.overtaken ?? 0) + 1;
      }
  }
}

async function complete(completing: Completing, object: ObjectName): Promise<void> {
  const { objects, signal, manifest } = completing;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    signal.throwIfAborted();
    const state = await findState(objects, object);
    if (state === undefined) continue;
    if (state.parts.length === 0) return await storeAgain(completing, [object]);
    const { parts, excluded } = await coveredParts(completing, state.parts);
    const lacking = await lackingOf(completing, parts);
    const surplus = state.prefix ? await surplusOf(completing, state.prefix, parts) : [];
    const stale = [...surplus, ...lacking];
    while (stale.length > 0) await storeAgain(completing, stale.splice(0, batchNamesMax));
    if ((await lackingOf(completing, lacking)).length > 0) continue;
    for (const bucket of excluded) {
      const text = `the segments of ${bucketId(object.bucket)}/${object.name} in the excluded bucket ${bucket}`;
      addFinding(manifest.summary.omissions, text);
    }
    return;
  }
  throw changed('The object changed each time that it was read');
}

/** What an import has not copied yet is named with its bucket. */
async function coveredParts({ objects, manifest }: Completing, all: readonly Part[]) {
  const excluded: string[] = [];
  const skipped = new Set<string>();
  for (const [id, bucket] of new Map(all.map(({ bucket }) => [bucketId(bucket), bucket]))) {
    const container = await readContainer(objects.internals.context, bucket);
    if (manifest.plan.excluded.some((one) => one.id === id)) excluded.push(id);
    if (excluded.includes(id) || (container && isImporting(container))) skipped.add(id);
  }
  return { parts: all.filter(({ bucket }) => !skipped.has(bucketId(bucket))), excluded };
}

const prefixOf = ({ bucket, name }: ObjectName): string => `${bucketKey(bucket)}${name}\0`;

async function versionsOf({ editor }: Completing, object: ObjectName): Promise<Keyed[]> {
  const versions: Keyed[] = [];
  for await (const keyed of editor.index.scan(prefixOf(object))) versions.push(keyed);
  return versions;
}

async function lackingOf(completing: Completing, parts: readonly Part[]): Promise<Part[]> {
  const lacking: Part[] = [];
  for (const part of parts) {
    const [, { row } = {}] =
      (await versionsOf(completing, part)).find(([, one]) => one.isLatest) ?? [];
    const storedUs = row === undefined ? undefined : decodeVersion(part.name, row).info.modifiedUs;
    if (storedUs === undefined || storedUs !== (part.modifiedUs ?? storedUs)) lacking.push(part);
  }
  return lacking;
}

/** The objects of the backup that a dynamic large object would take for further segments. */
async function surplusOf({ editor }: Completing, prefix: ObjectName, parts: readonly Part[]) {
  const wanted = new Set(parts.map(prefixOf));
  const surplus: ObjectName[] = [];
  for await (const [key, entry] of editor.index.scan(bucketKey(prefix.bucket) + prefix.name)) {
    const object = parseObjectKey(key);
    if (entry.isLatest && entry.body && !wanted.has(prefixOf(object))) surplus.push(object);
  }
  return surplus;
}

/** Replaces all versions of these names by the versions that exist now. */
async function storeAgain(completing: Completing, names: readonly ObjectName[]): Promise<void> {
  const planned: Planned[] = [];
  const removed: Change[] = [];
  for (const [, own] of Map.groupBy(names, ({ bucket }) => bucketId(bucket))) {
    const container = own[0] && (await ensureBucket(completing, own[0].bucket));
    for (const object of own) {
      const before = await versionsOf(completing, object);
      for (const [key] of before) removed.push([key, null]);
      if (container === undefined) continue;
      for await (const one of planVersions(completing, { ...object, container }, before))
        planned.push(one);
    }
  }
  const failures = noFindings();
  const stored = await storeBatch({ ...completing, failures }, planned);
  const [reason] = failures.examples;
  if (reason !== undefined) throw new Failure('corrupt', 'segment-changed', reason);
  await completing.editor.apply([...removed, ...stored]);
}

async function* planVersions(
  { objects }: Completing,
  { container, name }: { readonly container: Container; readonly name: string },
  before: readonly Keyed[],
): AsyncGenerator<Planned, void> {
  const bodies = new Map(
    before.map(([, one]) => [one.content, one.isCarried ? undefined : one.body]),
  );
  const start = { prefix: name, name: '', order: '' };
  for await (const item of versionItems(objects.internals.context, container, start)) {
    if (item.row.info.name !== name) return;
    const content = contentOf(container, item.row);
    yield { item, content, body: bodies.get(content), old: undefined };
  }
}

/** Adds a bucket that is newer than the backup's listing. Undefined if it has been deleted. */
async function ensureBucket({ objects, editor }: Completing, bucket: ContainerName) {
  const { context } = objects.internals;
  const container = await readContainer(context, bucket);
  if (container === undefined) return undefined;
  const { value } = await editor.index.scan(bucketKey(bucket)).next();
  const known = value?.[1].bucket;
  if (known === undefined) {
    const { key, record } = await bucketItem(context, container);
    await editor.apply([[key, { bucket: record }]]);
  } else if (known.createdUs !== container.createdUs)
    throw changed(`The bucket ${bucket.name} was deleted and created again`);
  return container;
}

const changed = (cause: string): Failure =>
  new Failure('conflict', 'segment-changed', `${cause}. The next backup tries again`, {
    facts: { isOvertaken: true },
    worded: true,
  });
