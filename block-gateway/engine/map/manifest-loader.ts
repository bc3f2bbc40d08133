/** Builds the extent map of a manifest: loads its checkpoint, then replays its segments. */
import { assert } from '#common';
import type { Ciphers } from '../ciphers.ts';
import type { EngineContext } from '../context.ts';
import { corruptFormat } from '../encoding.ts';
import type { CheckpointRef, Manifest, Run } from '../head/head.ts';
import type { VolumeState } from '../reading/reader.ts';
import { checkpointBlobId, segmentBlobId, segmentOfRun } from '../segments/blob-names.ts';
import type { SegmentHeader } from '../segments/segment-format.ts';
import { findSegmentHeader } from '../segments/segment-source.ts';
import { type Segment, SegmentTable } from '../segments/segments.ts';
import { sectorBytes } from '../units.ts';
import { decodeCheckpointPart, LiveTally } from './checkpoint-format.ts';
import { readPart } from './checkpoint-parts.ts';
import { holdsData, zeroEntry } from './entries.ts';
import { ExtentMap } from './extent-map.ts';

export const headersAtOnce = 8;
/** Each checkpoint part has about 8 MiB. */
const partsAtOnce = 4;

type LoaderContext = Pick<EngineContext, 'blobs' | 'cacheIds'> & {
  readonly cache: Pick<EngineContext['cache'], 'drop'>;
};

export interface LoaderOptions {
  readonly context: LoaderContext;
  readonly volumeId: string;
  readonly sizeBytes: number;
  readonly ciphers: Ciphers;
}

export function newState(context: LoaderContext): VolumeState {
  const segments = new SegmentTable(context.cacheIds);
  const map = new ExtentMap((slot, sectors) => {
    const segment = segments.get(slot);
    // Invariant: `liveSectors` counts the mapped sectors. At 0 the segment may be deleted.
    assert(segment.liveSectors >= sectors, "a segment's live count covers its extents");
    segment.liveSectors -= sectors;
    segments.liveSectors -= sectors;
  });
  return { map, segments };
}

export class ManifestLoader {
  readonly state: VolumeState;
  private readonly options: LoaderOptions;

  constructor(options: LoaderOptions) {
    this.options = options;
    this.state = newState(options.context);
  }

  /** All runs of the manifest must be closed. */
  async load(manifest: Manifest): Promise<VolumeState> {
    if (manifest.checkpoint !== undefined) await this.loadCheckpoint(manifest.checkpoint);
    for (const run of manifest.tail) await this.replay(run);
    return this.state;
  }

  /** For abandoned content, of which an earlier open may have deleted some segments. */
  async loadRemains({ checkpoint, tail }: Manifest): Promise<void> {
    if (checkpoint !== undefined) await this.loadCheckpoint(checkpoint);
    for (const run of tail)
      for await (const header of this.headers(run, true)) this.apply(header, run);
  }

  async loadCheckpoint(checkpoint: CheckpointRef): Promise<void> {
    const { context, volumeId: own, sizeBytes, ciphers } = this.options;
    const { epoch, serial, volume: volumeId = own } = checkpoint;
    const cipherOf = (owner: string) => ciphers.of(owner);
    const tally = new LiveTally(this.state.segments);
    const into = { ...this.state, sizeBytes, volumeId: own, cipherOf, tally };
    const read = (part: number) =>
      readPart(context.blobs, checkpointBlobId(volumeId, checkpoint, part));
    for (let part = 0; part < checkpoint.parts; part += partsAtOnce) {
      const parts = sequence(part, Math.min(part + partsAtOnce, checkpoint.parts));
      for (const [index, source] of (await Promise.all(parts.map(read))).entries())
        decodeCheckpointPart(source, { volumeId, epoch, serial }, part + index, into);
    }
    tally.end();
  }

  /** Applies a closed run, whose segments must all be stored. */
  async replay(run: Run): Promise<void> {
    for await (const header of this.headers(run)) {
      const last = header.number === (run.end ?? 0) - 1;
      this.apply(header, run, last ? run.entries : undefined);
    }
  }

  async *headers(run: Run, mayLack = false): AsyncIterable<SegmentHeader> {
    const { context, volumeId } = this.options;
    const { volume = volumeId, first, end = first } = run;
    for (let at = first; at < end; at += headersAtOnce) {
      const numbers = sequence(at, Math.min(at + headersAtOnce, end));
      const headers = await Promise.all(
        numbers.map((number) =>
          findSegmentHeader(context.blobs, segmentOfRun(volume, run, number)),
        ),
      );
      for (const [index, header] of headers.entries()) {
        if (header !== undefined) yield header;
        else if (!mayLack) throw corruptFormat('segment-missing', { number: at + index });
      }
    }
  }

  apply(
    header: SegmentHeader,
    { slice }: Pick<Run, 'slice'>,
    count = header.entries.count,
  ): Segment {
    const { map, segments } = this.state;
    const { sizeBytes, ciphers, volumeId: own } = this.options;
    const { number, epoch, entries, volumeId } = header;
    const segment = segments.add({
      number,
      epoch,
      blobId: segmentBlobId({ volume: volumeId, number, epoch, slice }),
      owner: volumeId === own ? undefined : volumeId,
      cipher: ciphers.of(volumeId),
    });
    segment.headerBytes = header.headerBytes;
    segment.dataBytes = header.dataBytes;
    segment.packed = header.blockEnds !== undefined;
    segment.blockEnds = header.blockEnds;
    segment.durable = true;
    segments.dataSectors += header.dataBytes / sectorBytes;
    let offset = 0;
    for (let at = 0; at < Math.min(count, entries.count); at++) {
      const start = entries.start(at);
      const sectors = entries.sectors(at);
      const kind = entries.kind(at);
      const changes = holdsData(kind) || kind === zeroEntry;
      if (changes && (start + sectors) * sectorBytes > sizeBytes)
        throw corruptFormat('entry-outside', { number, start });
      if (kind === zeroEntry) map.cut(start, sectors);
      if (!holdsData(kind)) continue;
      map.put(start, sectors, segment.slot, offset);
      segment.liveSectors += sectors;
      segments.liveSectors += sectors;
      offset += sectors;
    }
    return segment;
  }

  /** Releases the segment table's cache IDs. */
  drop(): void {
    dropState(this.options.context, this.state);
  }
}

export function dropState(context: LoaderContext, state: VolumeState): void {
  state.segments.clear((cacheId) => context.cache.drop(cacheId));
}

export function sequence(from: number, until: number): number[] {
  return Array.from({ length: Math.max(0, until - from) }, (_, index) => from + index);
}
