/**
 * Writes one backup.
 *
 * 1. Continue the draft if it follows the newest backup. Otherwise start a draft with the control
 *    plane, so that everything that its database names is in the backup, unless it is deleted
 *    meanwhile. Then pin the volumes of each server together.
 * 2. Write a few leaves at a time, each after its bodies. Add them to the draft in order, and save
 *    the draft from time to time.
 * 3. Make the large objects whole.
 * 4. Write the manifest, if the newest backup is still the same.
 */
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { assert, compareUtf8, Failure, randomHex, readAhead } from '#common';
import { isInDoubt, type Protection, type Scrub } from '../backup-records.ts';
import type { CloudParts } from '../cloud-parts.ts';
import { findScrub } from '../marks.ts';
import { type Body, chunkBytes } from '../repository/bodies.ts';
import { readListing } from '../repository/data-files.ts';
import { writeIndexFile } from '../repository/index-files.ts';
import { IndexNode, IndexReader } from '../repository/index-reader.ts';
import { listBackupIds, Manifest, manifestPath, readManifest } from '../repository/manifests.ts';
import { filesOf } from '../repository/named-files.ts';
import {
  dataFolder,
  generationAfter,
  type Repository,
  unlessDamaged,
} from '../repository/repository.ts';
import { checkWriter } from '../repository/writer.ts';
import { addFinding, addFindings, type BackupSummary, noFindings } from '../schemas.ts';
import { type Batch, batchBytesMax, batchesOf } from './batches.ts';
import { BodyWriter } from './body-writer.ts';
import { cloudItems } from './cloud-items.ts';
import { completeLargeObjects, isLargeObject } from './large-objects.ts';
import { pinFinder, pinGroups, serverGroups } from './server-pins.ts';
import { storeBatch, type Writing } from './store-batch.ts';
import { countEntries, writeLeaf } from './write-leaf.ts';

export interface BackupRun extends Protection {
  readonly repository: Repository;
  readonly signal: AbortSignal;
}

const Draft = Type.Object({
  /** A draft is continued only under the same premises. */
  premises: Type.String(),
  manifest: Manifest,
  position: Type.Object({ key: Type.String(), containerId: Type.String() }),
  /** The leaves that are in no branch yet. */
  leaves: Type.Array(IndexNode),
  /** The volumes that are pinned with others of their server. */
  pinned: Type.Optional(Type.Array(Type.String())),
  /** The key of the first large object in each leaf that has any. */
  largeObjects: Type.Optional(Type.Array(Type.String())),
});
type Draft = Static<typeof Draft>;

const draftFile = Compile(Draft);
const draftName = 'draft';
const saveEveryMs = 30_000;
const branchLeavesMax = 512;
/** One leaf is read while the next is sent and a third waits for its index. */
const leavesInFlightMax = 3;

/** Yields the backup's counts after each leaf. */
export async function* writeBackup(
  parts: CloudParts,
  run: BackupRun,
): AsyncGenerator<BackupSummary, BackupSummary> {
  const { repository, plan, writer } = run;
  const { clock } = parts.objects.internals.context;
  const newest = (await listBackupIds(repository)).at(-1);
  // The generation of a vanished backup is not used again.
  const generation = generationAfter([newest ?? '', run.newest?.id ?? ''].sort().at(-1));
  const scrub = await findScrub(parts, run.access);
  const epoch = isInDoubt(run, scrub) ? '' : run.epoch.id;
  const premises = JSON.stringify([
    run.epoch.id,
    scrub.floodedUs,
    newest,
    generation,
    plan.excluded,
  ]);
  const saved = await unlessDamaged(repository.readJson(draftName, draftFile));
  const draft =
    saved?.premises === premises
      ? saved
      : await startDraft(parts, run, { premises, generation, epoch, parent: newest ?? '' });
  const { manifest, position } = draft;
  const { summary } = manifest;
  const { failures } = summary;
  const excluded = new Set(plan.excluded.map(({ id }) => id));
  const onUnknown = (text: string) => draft.pinned ?? addFinding(summary.omissions, text);
  const groups = position.key === '' ? await serverGroups(parts, excluded, onUnknown) : [];
  if (groups.length > 0) {
    // Saved first, so that a repeat finds these pins instead of taking more.
    draft.pinned = groups.flat();
    await repository.writeJson(draftName, draft);
    await pinGroups(parts, groups, summary);
  }
  const pinOf = pinFinder(draft.pinned ?? [], summary);
  const { parent, damage, isSound, onDamage } = await openParent(parts, run, {
    ...scrub,
    id: manifest.parent,
  });
  const writing = { ...parts, ...run, generation, damage, failures, pinOf };
  const items = cloudItems(parts, position, excluded);
  const batches = batchesOf(items, {
    index: new IndexReader(repository, parent?.branches ?? [], { needsBoth: true }),
    from: position.key,
    isSound,
    onDamage,
  });
  const sentBefore = summary.sentBytes;
  let [savedMs, savedBytes] = [clock.monotonicMs(), 0];
  for await (const leaf of storeLeaves(writing, batches)) {
    addLeaf(draft, leaf);
    if (draft.leaves.length >= branchLeavesMax) await closeBranch(writing, draft);
    summary.sentBytes = sentBefore + repository.sentBytes;
    const unsavedBytes = repository.sentBytes - savedBytes;
    if (clock.monotonicMs() - savedMs >= saveEveryMs || unsavedBytes >= batchBytesMax) {
      await checkWriter(repository, writer);
      await repository.writeJson(draftName, draft);
      [savedMs, savedBytes] = [clock.monotonicMs(), repository.sentBytes];
    }
    yield summary;
  }
  await closeBranch(writing, draft);
  await completeLargeObjects(writing, { ...manifest, plan }, draft.largeObjects ?? []);
  await checkWriter(repository, writer);
  if ((await listBackupIds(repository)).at(-1) !== newest) throw overtaken();
  // Two members may finish one draft. Neither manifest must replace the other.
  summary.id = `${generation}-${randomHex(repository.random, 4)}`;
  summary.finishedUs = clock.latestUs();
  summary.sentBytes = sentBefore + repository.sentBytes;
  await repository.writeJson(manifestPath(summary.id), { ...manifest, plan });
  return summary;
}

/** A backup shares only files that are listed with their length, and bear no mark. */
async function openParent(parts: CloudParts, run: BackupRun, scrub: Scrub & { id: string }) {
  const [{ repository }, { id }] = [run, scrub];
  const onDamage = (err: Failure) =>
    parts.objects.internals.context.log.warn({ err }, 'a damaged part of a backup is sent again');
  const found = id ? await unlessDamaged(readManifest(repository, id), onDamage) : undefined;
  const isFull = ((found?.summary ?? run.newest)?.startedUs ?? Infinity) <= scrub.floodedUs;
  const parent = isFull ? undefined : found;
  const listing = parent && (await readListing(repository, `${dataFolder}/`));
  const marks = new Set(scrub.marks);
  const isSound = (body: Body) =>
    filesOf(body).every((file) => listing?.has(file) && !marks.has(file.path));
  const mayBeDamaged = scrub.checked !== id || scrub.damaged.some((one) => one.id === id);
  return { parent, damage: { marks, isFull, mayBeDamaged }, isSound, onDamage };
}

async function startDraft(
  parts: CloudParts,
  { repository, plan, requests: request }: BackupRun,
  {
    premises,
    generation,
    epoch,
    parent,
  }: Record<'premises' | 'generation' | 'epoch' | 'parent', string>,
): Promise<Draft> {
  const { clock, memoryBudget } = parts.objects.internals.context;
  const summary: BackupSummary = {
    id: '',
    epoch,
    startedUs: clock.latestUs(),
    finishedUs: 0,
    request,
    buckets: 0,
    objects: 0,
    objectBytes: 0,
    volumes: 0,
    sentBytes: 0,
    failures: noFindings(),
    omissions: noFindings(),
  };
  const control = await parts.withControlArchive(
    (archive) => new BodyWriter(repository, generation, memoryBudget).writeStream(archive),
    (what) => addFinding(summary.omissions, what),
  );
  return {
    premises,
    manifest: { version: 1, summary, plan, parent, control, branches: [] },
    position: { key: '', containerId: '' },
    leaves: [],
  };
}

async function* storeLeaves(writing: Writing, batches: AsyncIterable<Batch>) {
  const memory = writing.objects.internals.context.memoryBudget;
  const limits = { inFlightMax: leavesInFlightMax, memory, bytesOf: () => chunkBytes };
  const leaves = readAhead(batches, limits, (batch) => storeLeaf(writing, batch));
  // An interrupted job never asks for the next leaf.
  writing.signal.addEventListener('abort', () => void Promise.allSettled([leaves.return()]));
  yield* leaves;
  writing.signal.throwIfAborted();
}

async function storeLeaf(writing: Writing, { planned, base }: Batch) {
  const failures = noFindings();
  const entries = await storeBatch({ ...writing, failures }, planned);
  return { planned, entries, failures, files: await writeLeaf(writing, entries, base) };
}

function addLeaf(draft: Draft, leaf: Awaited<ReturnType<typeof storeLeaf>>): void {
  const { summary } = draft.manifest;
  for (const { item } of leaf.planned) {
    // Invariant: a restore finds an entry by its place in the order.
    assert(compareUtf8(draft.position.key, item.key) < 0, 'the keys of a backup ascend');
    draft.position = { key: item.key, containerId: item.containerId };
    if (item.omission) addFinding(summary.omissions, item.omission);
  }
  draft.leaves.push({ last: draft.position.key, files: leaf.files });
  const [large] = leaf.entries.find(isLargeObject) ?? [];
  if (large !== undefined) draft.largeObjects = [...(draft.largeObjects ?? []), large];
  addFindings(summary.failures, leaf.failures);
  countEntries(summary, leaf.entries);
}

async function closeBranch({ repository, generation }: Writing, draft: Draft): Promise<void> {
  if (draft.leaves.length === 0) return;
  const file = await writeIndexFile(repository, generation, draft.leaves.splice(0));
  draft.manifest.branches.push({ last: draft.position.key, files: [file] });
}

const overtaken = (): Failure =>
  new Failure(
    'busy',
    'backup-overtaken',
    'Another backup was finished or deleted while this one ran. Wait for the next attempt',
  );
