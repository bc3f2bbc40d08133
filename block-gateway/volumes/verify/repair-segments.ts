/**
 * Restores the lost segments of a volume under their own IDs, from a copy of some of its snapshots.
 * No row and no map changes, so it works beside the volume's writer, and for its clones too.
 *
 * 1. Find the lost segments of the snapshots that the copy has, and where their sectors are.
 * 2. Find the sectors of these segments that any stored state refers to.
 * 3. Rebuild each segment whose needed sectors the copy or the devices have.
 */
import { Failure } from '#common';
import { Ciphers } from '../../engine/ciphers.ts';
import type { EngineContext } from '../../engine/context.ts';
import type { Manifest, VolumeHead } from '../../engine/head/head.ts';
import { findHead } from '../../engine/head/head-row.ts';
import type { ExtentLookup } from '../../engine/map/extent-map.ts';
import { listPins, type Pin } from '../../engine/points/pin-rows.ts';
import type { VolumeState } from '../../engine/reading/reader.ts';
import type { Segment } from '../../engine/segments/segments.ts';
import { sectorBytes } from '../../engine/units.ts';
import { unlessDamaged } from '../backups/changed-ranges.ts';
import { findCurrentHead } from '../contents/content-row.ts';
import { type Content, loadState, type ProbeBlob, withStoredTail } from './assess-manifest.ts';
import {
  type LostSegment,
  type Placed,
  type ReadRanges,
  rebuildSegment,
} from './rebuild-segment.ts';

/** A backup or a mirror. Undefined unless the copy has exactly the state of that pin. */
export type VolumeCopy = (pin: Pick<Pin, 'id' | 'createdUs'>) => ReadRanges | undefined;

type Parts = Pick<EngineContext, 'tables' | 'blobs' | 'keys'> & { readonly probe: ProbeBlob };

interface Plan extends LostSegment {
  isReplayed: boolean;
  readonly copies: { readonly read: ReadRanges; readonly extents: Placed[] }[];
}

/** The segments' plans take at most 64 KiB each, beside their extents. */
const segmentsAtOnce = 1024;

/** Fails unless it has restored at least one segment. */
export async function repairSegments(parts: Parts, volumeId: string, copy: VolumeCopy) {
  const head = await findCurrentHead(parts.tables, volumeId);
  if (head?.state !== 'ready') throw cannotRebuild(volumeId);
  const tried = new Set<string>();
  let restored = 0;
  for (let isFull = true; isFull;) {
    const plans = await planFromCopy(parts, { head, copy, tried });
    isFull = plans.size === segmentsAtOnce;
    for (const id of new Set([head.id, ...[...plans.values()].map(({ owner }) => owner)]))
      if (plans.size > 0) await markNeeded(parts, id, plans);
    for (const [id, plan] of plans) {
      const chunks = await rebuildSegment(parts.blobs, plan);
      if (chunks === undefined) continue;
      await parts.blobs.put(chunks, { id, disks: head.disks });
      restored += 1;
    }
  }
  if (restored === 0) throw cannotRebuild(volumeId);
}

interface Planning {
  readonly head: VolumeHead;
  readonly copy: VolumeCopy;
  readonly tried: Set<string>;
}

/** Step 1. A raw segment is part of an object's blob, and returns with that object. */
async function planFromCopy(parts: Parts, { head, copy, tried }: Planning) {
  const plans = new Map<string, Plan>();
  const ciphers = await Ciphers.open(parts.keys, head.encryption);
  for (const pin of await listPins(parts.tables, head.id)) {
    const read = pin.isDraft === true ? undefined : copy(pin);
    const content = { volumeId: head.id, sizeBytes: pin.sizeBytes, manifest: pin };
    const state = read && (await unlessDamaged(loadState(parts.blobs, content, ciphers)));
    if (read === undefined || state === undefined) continue;
    for (const segment of state.segments.all()) {
      const { blobId, raw, liveSectors, dataBytes, owner = head.id } = segment;
      if (raw || liveSectors === 0 || tried.has(blobId) || plans.size === segmentsAtOnce) continue;
      tried.add(blobId);
      if ((await parts.probe(blobId)).state !== 'lost') continue;
      const needed = new Uint8Array(dataBytes / sectorBytes);
      plans.set(blobId, { segment, owner, needed, isReplayed: false, copies: [] });
    }
    for (const plan of plans.values()) plan.copies.push({ read, extents: [] });
    for (const [{ blobId }, placed] of extentsOf(state, pin.sizeBytes))
      plans.get(blobId)?.copies.at(-1)?.extents.push(placed);
  }
  return plans;
}

/** Step 2, for one volume. A clone refers only to what a pin of its parent refers to. */
async function markNeeded(parts: Parts, volumeId: string, plans: ReadonlyMap<string, Plan>) {
  const head = await findHead(parts.tables, volumeId);
  if (head === undefined) throw cannotRebuild(volumeId);
  const { sizeBytes, history = [] } = head;
  const mark = async (content: Content) => {
    const state = await unlessDamaged(loadState(parts.blobs, content));
    // A state that cannot be loaded now may refer to anything once it is repaired.
    if (state === undefined) for (const { needed } of plans.values()) needed.fill(1);
    else
      for (const [{ blobId }, { offset, sectors }] of extentsOf(state, content.sizeBytes))
        plans.get(blobId)?.needed.fill(1, offset, offset + sectors);
  };
  const replayedBy = ({ tail }: Manifest) =>
    [...plans.values()].filter(({ owner, segment: { number } }) =>
      tail.some(
        ({ volume = volumeId, first, end = Number.POSITIVE_INFINITY }) =>
          volume === owner && first <= number && number < end,
      ),
    );
  const pins = await listPins(parts.tables, volumeId);
  for (const manifest of [head, ...history, ...pins, ...(head.abandoned ?? [])])
    for (const plan of replayedBy(manifest)) plan.isReplayed = true;
  for (const pin of pins) await mark({ volumeId, sizeBytes: pin.sizeBytes, manifest: pin });
  if (head.state !== 'ready') return;
  await mark({ volumeId, sizeBytes, manifest: await withStoredTail(volumeId, head, parts.probe) });
  // A point in time can begin at the checkpoint, and end at any write.
  for (const manifest of head.retentionS ? [head, ...history] : history) {
    await mark({ volumeId, sizeBytes, manifest: { ...manifest, tail: [] } });
    for (const { needed } of replayedBy(manifest)) needed.fill(1);
  }
}

function* extentsOf({ map, segments }: VolumeState, sizeBytes: number) {
  const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  for (let start = 0; start * sectorBytes < sizeBytes; start += extent.sectors) {
    map.locate(start, extent);
    const { slot, offset, sectors } = extent;
    if (slot >= 0) yield [segments.get(slot), { start, offset, sectors }] as [Segment, Placed];
  }
}

function cannotRebuild(volumeId: string): Failure {
  const message = `The copy has another state of volume ${volumeId}, which lacks what is lost. Overwrite or discard the lost ranges, restore the volume from its backup, or fail over to its mirror`;
  return new Failure('conflict', 'repair-impossible', message);
}
