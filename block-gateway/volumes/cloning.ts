/**
 * Clones a volume from a pin. The head records this attempt's use of the pin in advance, so a purge
 * releases that use and never another attempt's.
 */
import { isFailure, randomHex, randomUuid } from '#common';
import type { Engine } from '../engine/engine.ts';
import type { Manifest, VolumeHead } from '../engine/head/head.ts';
import { findPin, missingSnapshot, type Pin } from '../engine/points/pin-rows.ts';
import type { Attempts } from './attempts.ts';
import { putIndex } from './index-rows.ts';
import { badVolume, type NewContent, newHead, sectorAlignedSize } from './new-volume.ts';
import type { PointName } from './point-reader.ts';
import type { Points } from './points.ts';
import { bestEffort } from './points.ts';
import type { OpenPoint } from './service.ts';
import type { VolumesOptions } from './volumes-options.ts';

export interface VolumeCreatorParts {
  readonly options: VolumesOptions;
  readonly engine: Engine;
  readonly points: Points;
  readonly attempts: Attempts;
  readonly open: (head: VolumeHead, at: PointName) => Promise<OpenPoint>;
  /** Called for a volume whose head still names this gateway after it was closed. */
  readonly onLeft: (id: string) => void;
  readonly flush: (id: string) => Promise<void> | undefined;
}

/** The ID prefix of the pin that the clones of a read-only volume share. */
const sealedPin = 'sealed';
/** The shared pin may be released just before its use, which needs a retry. */
const sharedPinTries = 20;

export interface From {
  readonly volume: string;
  readonly snapshot?: string;
  readonly atMs?: number;
}

interface Point {
  readonly source: VolumeHead;
  /** Undefined if a new pin is needed. */
  readonly pin: Pin | undefined;
  readonly atMs?: number | undefined;
}

export class Cloning {
  private readonly parts: VolumeCreatorParts;

  constructor(parts: VolumeCreatorParts) {
    this.parts = parts;
  }

  async clone(request: NewContent, source: VolumeHead, from: From): Promise<VolumeHead> {
    const { tables } = this.parts.options;
    if (source.sealed === true) return await this.ofSealed(request, source);
    if (from.snapshot === undefined)
      return await this.make(request, { source, pin: undefined, atMs: from.atMs });
    const pin = await findPin(tables, source.id, from.snapshot);
    if (pin === undefined) throw missingSnapshot(source.id, from.snapshot);
    return await this.make(request, { source, pin });
  }

  /**
   * A read-only volume never changes, so its clones share one pin, released with the last clone.
   * The next pin gets a new ID, because that release may be retried.
   */
  private async ofSealed(request: NewContent, source: VolumeHead): Promise<VolumeHead> {
    for (let tries = 1; ; tries++) {
      const pin = await this.parts.points.findHidden(source.id, sealedPin);
      try {
        return await this.make(request, { source, pin });
      } catch (error) {
        const hasEnded = isFailure(error) && error.code === 'snapshot-missing';
        if (!hasEnded || tries === sharedPinTries) throw error;
      }
    }
  }

  private async make(request: NewContent, { source, pin, atMs }: Point): Promise<VolumeHead> {
    const { options, engine, points, attempts } = this.parts;
    const { random } = options;
    const id = request.id ?? randomUuid(random);
    const user = `${id}-${randomHex(random, 8)}`;
    const pinId = pin?.id ?? `${source.sealed === true ? sealedPin : 'clone'}-${user}`;
    // The source may have been smaller when it was pinned.
    const sizeBytes = sectorAlignedSize(request.sizeBytes ?? (pin ?? source).sizeBytes);
    const initial = await newHead({
      request: { ...request, id },
      sizeBytes,
      source,
      nowUs: attempts.nextUs(),
      clock: engine.context.clock,
      random,
      keys: engine.context.keys,
    });
    const parent = { volume: source.id, pin: pinId, user };
    const head = await attempts.begin({ ...initial, state: 'creating', parent });
    try {
      const when = atMs === undefined ? {} : { atMs };
      if (pin === undefined)
        await points.pin(source, { id: pinId, name: '', state: 'hidden', ...when });
      return await this.finish(request, head, await points.use(source.id, pinId, user));
    } catch (error) {
      // Another attempt may have purged this attempt before it began to use the pin.
      if (await attempts.undo(head))
        await bestEffort(() => points.stopUsing(source.id, pinId, user));
      throw error;
    }
  }

  private async finish(request: NewContent, head: VolumeHead, pin: Pin): Promise<VolumeHead> {
    const { options, attempts } = this.parts;
    const sizeBytes = sectorAlignedSize(request.sizeBytes ?? pin.sizeBytes);
    if (sizeBytes < pin.sizeBytes)
      throw badVolume('The volume is smaller than its source. Request a larger size');
    if (sizeBytes !== head.sizeBytes) await putIndex(options.tables, { ...head, sizeBytes });
    return await attempts.finish(head, { sizeBytes, ...sharedManifest(pin) });
  }
}

/** The pin's manifest, with its segments marked as the source volume's. */
function sharedManifest(pin: Pin): Manifest {
  const { volume, checkpoint, tail } = pin;
  return {
    ...(checkpoint === undefined ? {} : { checkpoint: { volume, ...checkpoint } }),
    tail: tail.map((run) => ({ volume, ...run })),
  };
}
