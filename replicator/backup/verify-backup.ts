/**
 * Proves a backup by reading it. The control plane and the index are always read whole, and every
 * file that they name is looked for. Bodies that are unchanged in the cloud are compared with it.
 */
import { isDeepStrictEqual } from 'node:util';
import { compareUtf8, type Failure, inParallel, isFailure } from '#common';
import { type NameVersions, readContainer } from '#objects/for-replicator';
import { backupStep } from './backup-step.ts';
import type { CloudParts } from './cloud-parts.ts';
import type { BackedUpVolume } from './cloud-volumes.ts';
import { damageRecorder } from './damage-recorder.ts';
import { chunksOf, filesOf, readChunk } from './repository/bodies.ts';
import { FileSet, listDataFiles } from './repository/data-files.ts';
import { describeVersion, type Keyed, parseObjectKey } from './repository/entries.ts';
import type { ByteRange } from './repository/file-store.ts';
import { IndexReader, orNone } from './repository/index-reader.ts';
import { type Manifest, readManifest } from './repository/manifests.ts';
import { damaged, pathOf, type Repository, unlessDamaged } from './repository/repository.ts';
import { withLoss } from './schedule.ts';
import { type Access, addFinding, noFindings, type Proof } from './schemas.ts';
import { contentOf, withVersion } from './stored-versions.ts';

interface VerifyRequest {
  readonly access: Access;
  readonly repository: Repository;
  readonly signal: AbortSignal;
  readonly id: string;
  readonly isFull: boolean;
  /** Besides the sample, all data is read that the backup does not share with this one. */
  readonly ancestor?: Manifest | undefined;
}

type Reading = Pick<CloudParts, 'objects'> & Pick<VerifyRequest, 'repository' | 'isFull'>;

/** A sample has about this many objects, and one chunk of each. */
const sampleObjects = 200;
const inFlightMax = 4;

/** Yields its counts after each leaf and volume. */
export async function* verifyBackup(
  parts: CloudParts,
  request: VerifyRequest,
): AsyncGenerator<Proof, Proof> {
  const { id, isFull, signal } = request;
  const { context } = parts.objects.internals;
  const damage = damageRecorder(parts.records, request.access, (one) => withLoss(one, context));
  const atUs = context.clock.latestUs();
  const counts = { objects: 0, compared: 0, volumes: 0, readBytes: 0 };
  const proof: Proof = { id, atUs, isFull, ...counts, damage: noFindings() };
  try {
    return yield* readBackup(parts, { ...request, onDamage: damage.note }, proof);
  } catch (error) {
    // The next attempt takes another sample, and may not name the damage.
    if (proof.damage.count === 0 || !isFailure(error) || signal.aborted) throw error;
    addFinding(proof.damage, `possibly the rest, which was not read: ${error.message}`);
    return { ...proof, isFull: false };
  } finally {
    await damage.flush();
  }
}

async function* readBackup(
  parts: CloudParts,
  request: VerifyRequest & { readonly onDamage: () => void },
  proof: Proof,
): AsyncGenerator<Proof, Proof> {
  const { repository, id, isFull } = request;
  const note = (what: string) => (damage: Failure) => {
    addFinding(proof.damage, `${what}: ${damage.message}`);
    request.onDamage();
  };
  const manifest = await unlessDamaged(readManifest(repository, id), note('the manifest'));
  if (manifest === undefined) return proof;
  const { control, branches, summary } = manifest;
  for (const { offset } of chunksOf(control.size))
    await unlessDamaged(readChunk(repository, control, offset), note('the control plane'));
  const present = new FileSet(repository.random);
  for await (const files of listDataFiles(repository)) present.add(files);
  const index = new IndexReader(repository, branches, { needsBoth: true });
  const readVolume = volumeReader(parts, request);
  const findUnshared = unsharedFinder(request);
  const share = sampleObjects / summary.objects;
  for await (const leaf of index.leaves('', note('the index'))) {
    const entries = await orNone(index.entriesOf(leaf), note('the index'));
    for (const [key, { volume }] of entries) {
      if (volume === undefined) continue;
      const read = readVolume(key, volume);
      proof.readBytes += (await unlessDamaged(read, note(`volume ${volume.name}`))) ?? 0;
      proof.volumes += 1;
      yield proof;
    }
    const unshared = await findUnshared(entries);
    await inParallel(entries, inFlightMax, async (keyed) => {
      const [key, { body }] = keyed;
      if (body === undefined) return;
      const isWhole = isFull || unshared.has(key);
      const absent = filesOf(body).find((file) => !present.mayHave(file));
      if (absent) note(describeVersion(key))(damaged(pathOf(absent), 'is missing'));
      else if (isWhole || repository.random.unit() < share) {
        const reading = { ...parts, repository, isFull: isWhole };
        await unlessDamaged(verifyBody(reading, keyed, proof), note(describeVersion(key)));
      }
    });
    yield proof;
  }
  return proof;
}

/** A renamed object may have the body of its copy, so the age of a file proves nothing. */
function unsharedFinder({ repository, ancestor }: VerifyRequest) {
  const index = ancestor && new IndexReader(repository, ancestor.branches);
  return async (entries: readonly Keyed[]): Promise<ReadonlySet<string>> => {
    const [first, last] = [entries[0]?.[0], entries.at(-1)?.[0]];
    if (index === undefined || first === undefined || last === undefined) return new Set();
    const unshared = new Map(entries);
    const dropShared = async () => {
      for await (const [key, { body }] of index.scan('', first)) {
        if (isDeepStrictEqual(body, unshared.get(key)?.body)) unshared.delete(key);
        if (compareUtf8(key, last) >= 0) return;
      }
    };
    // Where the ancestor is damaged, it shares nothing.
    await unlessDamaged(dropShared());
    return new Set(unshared.keys());
  };
}

function volumeReader({ volumes }: CloudParts, request: VerifyRequest) {
  const { repository, signal, isFull, ancestor } = request;
  const work = { store: repository.volumeStore(), signal };
  const index = ancestor && new IndexReader(repository, ancestor.branches);
  return async (key: string, volume: BackedUpVolume): Promise<number> => {
    if (index === undefined) return await volumes.verify(work, volume, isFull);
    const [found, entry] = (await unlessDamaged(index.scan(key).next()))?.value ?? [];
    const earlier = found === key ? entry?.volume : undefined;
    return await volumes.verify(work, volume, earlier === undefined, earlier);
  };
}

/** Fails if the body is damaged, and otherwise adds it to the counts. */
export async function verifyBody(
  check: Reading,
  keyed: Keyed,
  proof = { objects: 0, compared: 0, readBytes: 0 },
): Promise<void> {
  const [{ repository }, [, { body }]] = [check, keyed];
  if (body === undefined) return;
  const chunks = chunksOf(body.size);
  const chosen = check.isFull ? chunks : chunks.splice(repository.random.below(chunks.length), 1);
  let isCompared = true;
  const compare = async (range: ByteRange) => {
    const bytes = await readChunk(repository, body, range.offset);
    const original: Buffer | undefined = isCompared
      ? await findOriginal(check, keyed, range)
      : undefined;
    if (original?.equals(bytes) === false)
      throw damaged(pathOf(body.file), 'differs from the object in the cloud');
    isCompared = original !== undefined;
    proof.readBytes += bytes.length;
  };
  const { log } = check.objects.internals.context;
  for (const range of chosen) await backupStep(log, range.length, () => compare(range));
  proof.objects += 1;
  proof.compared += Number(isCompared);
}

/** Undefined if the version has changed or cannot be read, which says nothing about the backup. */
async function findOriginal(
  { objects }: Reading,
  [key, { content }]: Keyed,
  range: ByteRange,
): Promise<Buffer | undefined> {
  const { context } = objects.internals;
  const { bucket, name, order } = parseObjectKey(key);
  try {
    const container = await readContainer(context, bucket);
    if (container === undefined) return undefined;
    const pick = (versions: NameVersions) => versions.at(order);
    return await withVersion(context, { container, name, pick }, async ({ row, read }) =>
      contentOf(container, row) === content ? await read(range) : undefined,
    );
  } catch (err) {
    if (!isFailure(err)) throw err;
    context.log.warn({ err, what: describeVersion(key) }, 'cannot compare with its backup');
    return undefined;
  }
}
