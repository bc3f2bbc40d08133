/** Uploads what is new in one batch, and returns its entries. */
import { inParallel, isFailure, messageOf } from '#common';
import type { NameVersions } from '#objects/for-replicator';
import type { CloudParts } from '../cloud-parts.ts';
import { describeVersion, type Entry, type Keyed } from '../repository/entries.ts';
import { overheadBytes, type Repository } from '../repository/repository.ts';
import { addFinding, type Findings } from '../schemas.ts';
import { contentOf, encodeVersion, withVersion } from '../stored-versions.ts';
import type { Planned } from './batches.ts';
import { BodyWriter } from './body-writer.ts';
import type { VersionItem } from './cloud-items.ts';
import type { PinOf } from './server-pins.ts';

interface KnownDamage {
  readonly marks: ReadonlySet<string>;
  readonly isFull: boolean;
  readonly mayBeDamaged: boolean;
}

export interface Writing extends CloudParts {
  readonly repository: Repository;
  readonly generation: string;
  readonly writer: string;
  readonly damage: KnownDamage;
  readonly signal: AbortSignal;
  readonly failures: Findings;
  readonly pinOf: PinOf;
}

type Storing = Writing & { readonly bodies: BodyWriter; readonly sparse: ReadonlySet<string> };

const inFlightMax = 8;
const attemptsMax = 2;

export async function storeBatch(writing: Writing, planned: readonly Planned[]): Promise<Keyed[]> {
  const { memoryBudget } = writing.objects.internals.context;
  const bodies = new BodyWriter(writing.repository, writing.generation, memoryBudget);
  const storing = { ...writing, bodies, sparse: sparsePacks(planned) };
  const entries = new Map<Planned, Entry | undefined>();
  const store = async (one: Planned) => entries.set(one, await storeOrReport(storing, one));
  const {
    volume = [],
    bucket = [],
    version = [],
  } = Object.groupBy(planned, (one) => one.item.kind);
  for (const one of [...volume, ...bucket]) await store(one);
  await inParallel(version, inFlightMax, store);
  await bodies.flush();
  return planned.flatMap((one) => {
    const entry = entries.get(one);
    return entry === undefined ? [] : [[one.item.key, entry] as const];
  });
}

/** The few live bodies of these packs are sent again, so that the packs can be pruned. */
function sparsePacks(planned: readonly Planned[]): Set<string> {
  const shares = new Map<string, number>();
  const distinct = new Map(planned.map(({ body }) => [`${body?.file} ${body?.at}`, body]));
  for (const body of distinct.values())
    if (body?.of !== undefined)
      shares.set(body.file, (shares.get(body.file) ?? 0) + (body.size + overheadBytes) / body.of);
  return new Set([...shares].filter(([, share]) => share < 1 / 4).map(([file]) => file));
}

/** An item that cannot be read stops no other item, and keeps the copy that the parent has. */
async function storeOrReport(storing: Storing, planned: Planned): Promise<Entry | undefined> {
  const { item, old } = planned;
  for (let attempt = 1; ; attempt++)
    try {
      storing.signal.throwIfAborted();
      return await storeItem(storing, planned);
    } catch (error) {
      storing.signal.throwIfAborted();
      storing.bodies.throwIfTargetFailed();
      if (!isFailure(error) || error.code.startsWith('backup-target-')) throw error;
      if (attempt < attemptsMax) continue;
      const what = item.kind === 'volume' ? `volume ${item.name}` : describeVersion(item.key);
      addFinding(storing.failures, `${what}: ${messageOf(error)}`);
      storing.objects.internals.context.log.warn({ err: error, what }, 'cannot back up');
      return old && { ...old, isCarried: true };
    }
}

async function storeItem(storing: Storing, planned: Planned): Promise<Entry | undefined> {
  const { item, content, body } = planned;
  if (item.kind === 'bucket') return { bucket: item.record };
  if (item.kind === 'volume') {
    const { marks, ...known } = storing.damage;
    const work = { store: storing.repository.volumeStore(marks), signal: storing.signal };
    const volume = await storing.volumes.backUp(work, {
      id: item.id,
      backupId: storing.generation,
      pinned: storing.pinOf(item),
      ...known,
    });
    return volume && { volume };
  }
  const isStored = body !== undefined && !storing.sparse.has(body.file);
  if (item.row.info.size > 0 && !isStored) return await storeVersion(storing, item);
  const row = await encodeVersion(storing.objects.internals.context, item.row);
  return { row, isLatest: item.isLatest, ...(body && { content, body }) };
}

function storeVersion(
  { objects, bodies, writer }: Storing,
  { container, row: listed, isLatest }: VersionItem,
): Promise<Entry | undefined> {
  const { context } = objects.internals;
  // An object that was replaced since the listing existed all the time, and must not be missing.
  const pick = async (versions: NameVersions) => {
    const row = (await versions.at(listed.version.order)) ?? (isLatest && (await versions.top()));
    return row && row.version.kind !== 'absence' ? await versions.withBody(row) : undefined;
  };
  return withVersion(context, { container, name: listed.info.name, pick }, async (version) => {
    const { size } = version.row.info;
    const [row, content] = [
      await encodeVersion(context, version.row),
      contentOf(container, version.row),
    ];
    if (size === 0) return { row, isLatest };
    const body = await bodies.write({ identity: writer + content, size, read: version.read });
    return { row, isLatest, content, body };
  });
}
