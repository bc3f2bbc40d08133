/**
 * Lists volumes and their stored states, and judges each, for verification.
 *
 * Invariant: a blob is reported only if rows that were read before and after its probe both need
 * it. A segment that a checkpoint or a deletion has freed meanwhile is therefore never reported.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFailure } from '#common';
import type { BlobCondition, Blobs, Tables } from '#quorum';
import type { Manifest, VolumeHead } from '../../engine/head/head.ts';
import { findPin, listPins, type Pin } from '../../engine/points/pin-rows.ts';
import { findCurrentHead } from '../contents/content-row.ts';
import { type IndexEntry, indexTable, pageIndex } from '../index-rows.ts';
import {
  type Assessment,
  assessManifest,
  type Content,
  type ProbeBlob,
  rangesIn,
  worstOf,
} from './assess-manifest.ts';

/** The volume as it is, a snapshot, or the retained history from a time on. */
export type VolumePoint =
  | { readonly kind: 'volume' }
  | { readonly kind: 'snapshot'; readonly id: string; readonly name: string }
  | { readonly kind: 'history'; readonly atUs: number };

export interface VolumeDamage {
  readonly state: Exclude<BlobCondition['state'], 'intact'>;
  /** Absent if the volume's map is affected, which all ranges need. */
  readonly ranges?: Iterable<readonly [offset: number, length: number]>;
}

const attemptsMax = 5;

export class VolumeContents {
  /** The table whose partition keys are the projects with volumes. */
  readonly rootTable = indexTable;
  private readonly tables: Tables;
  private readonly blobs: Blobs;

  constructor({ tables, blobs }: { readonly tables: Tables; readonly blobs: Blobs }) {
    this.tables = tables;
    this.blobs = blobs;
  }

  /** In order of their IDs. */
  async *volumes(project: string, after: string | undefined): AsyncGenerator<IndexEntry, void> {
    let marker = after;
    do {
      const page = await pageIndex(this.tables, project, marker);
      yield* page.entries;
      marker = page.next;
    } while (marker !== undefined);
  }

  /** Empty for a volume that is being created or deleted. */
  async points(volumeId: string): Promise<VolumePoint[]> {
    const head = await this.findReady(volumeId);
    if (head === undefined) return [];
    const snapshots = (await listPins(this.tables, head.id)).filter(isSnapshot);
    return [
      { kind: 'volume' },
      ...snapshots.map(({ id, name }) => ({ kind: 'snapshot', id, name }) as const),
      ...(head.history ?? []).map(({ atUs }) => ({ kind: 'history', atUs }) as const),
    ];
  }

  /** Undefined if the point is intact or gone. */
  async assess(
    volumeId: string,
    point: VolumePoint,
    probe: ProbeBlob,
  ): Promise<VolumeDamage | undefined> {
    let content = await this.findContent(volumeId, point);
    let earlier: Assessment['damaged'] = new Map();
    for (let attempt = 1; content !== undefined && attempt <= attemptsMax; attempt++) {
      const found = await this.tryToAssess(content, probe);
      if (found?.damaged.size === 0) return undefined;
      const later = await this.findContent(volumeId, point);
      if (isDeepStrictEqual(later, content))
        return found ? damageOf(content, found) : { state: 'lost' };
      const lasting = new Map([...(found?.damaged ?? [])].filter(([id]) => earlier.has(id)));
      if (later !== undefined && found?.state !== undefined && lasting.size > 0)
        return damageOf(content, { ...found, damaged: lasting });
      [content, earlier] = [later, found?.damaged ?? earlier];
    }
    return undefined;
  }

  /** Undefined if the map proves to be corrupt or missing when it is read. */
  private async tryToAssess(content: Content, probe: ProbeBlob): Promise<Assessment | undefined> {
    try {
      return await assessManifest(this.blobs, content, probe);
    } catch (error) {
      if (isFailure(error, 'corrupt') || isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }

  private async findContent(volumeId: string, point: VolumePoint): Promise<Content | undefined> {
    const head = await this.findReady(volumeId);
    if (head === undefined) return undefined;
    if (point.kind === 'volume')
      return { ...contentOf(head, head), isRetained: (head.retentionS ?? 0) > 0 };
    if (point.kind === 'history') {
      const entry = head.history?.find(({ atUs }) => atUs === point.atUs);
      return entry && { ...contentOf(head, entry), isRetained: true };
    }
    const pin = await findPin(this.tables, head.id, point.id);
    return pin && isSnapshot(pin)
      ? contentOf({ ...head, sizeBytes: pin.sizeBytes }, pin)
      : undefined;
  }

  private async findReady(volumeId: string): Promise<VolumeHead | undefined> {
    const head = await findCurrentHead(this.tables, volumeId);
    return head?.state === 'ready' ? head : undefined;
  }
}

const isSnapshot = ({ state, isDraft }: Pin): boolean => state === 'live' && isDraft !== true;

function contentOf({ id, sizeBytes }: VolumeHead, { checkpoint, tail }: Manifest): Content {
  return { volumeId: id, sizeBytes, manifest: { tail, ...(checkpoint && { checkpoint }) } };
}

function damageOf({ sizeBytes }: Content, found: Assessment): VolumeDamage | undefined {
  const state = worstOf(found.damaged);
  if (state === 'intact') return undefined;
  if (found.state === undefined) return { state };
  const blobIds = new Set([...found.damaged].flatMap(([id, its]) => (its === state ? id : [])));
  return { state, ranges: rangesIn(found.state, { sizeBytes, blobIds }) };
}
