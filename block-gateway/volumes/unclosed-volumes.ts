/** Closes the volumes that a crash or failed close left open, which block other gateways. */
import { isFailure, type Timer } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { volumeIdBytes, volumeIdText } from '../engine/encoding.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import type { LostLogs } from './lost-logs.ts';
import { checkNotOpenElsewhere, checkTakeoverSafe } from './open-elsewhere.ts';
import { isBusyOrUnreachable, OpenVolumes, type OpenVolumesOptions } from './open-volumes.ts';

export class UnclosedVolumes {
  readonly held: OpenVolumes;
  private readonly options: Omit<OpenVolumesOptions, 'onLeft'>;
  private readonly closing = new Set<string>();
  private readonly waiting = new Map<string, Timer>();
  private isStopped = false;

  constructor(options: Omit<OpenVolumesOptions, 'onLeft'>) {
    this.options = options;
    this.held = new OpenVolumes({ ...options, onLeft: (id) => this.closeLater(id) });
  }

  /** Fails if this gateway may not open the volume. Opening only to close never takes it over. */
  check(head: VolumeHead, gateway: string): void {
    if (this.closing.has(head.id)) checkNotOpenElsewhere(head, gateway);
    else checkTakeoverSafe(head, gateway);
  }

  /** The IDs are in hexadecimal, as in write logs. */
  async closeAll(ids: ReadonlySet<string>): Promise<void> {
    for (const id of ids) await this.close(volumeIdText(Buffer.from(id, 'hex')));
  }

  /** Retried until it succeeds, or the volume is in use again. */
  async close(id: string): Promise<void> {
    const { held } = this;
    if (held.has(id)) return;
    this.closing.add(id);
    try {
      await held.within(id, async () => {});
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      if (isBusyOrUnreachable(error)) this.closeLater(id);
    } finally {
      this.closing.delete(id);
    }
  }

  closeLater(id: string): void {
    if (this.isStopped || this.waiting.has(id)) return;
    const { clock, settings } = this.options;
    const timer = clock.after(settings.idleCloseMs, () => {
      this.waiting.delete(id);
      void this.close(id);
    });
    this.waiting.set(id, timer);
  }

  stop(): void {
    this.isStopped = true;
    for (const timer of this.waiting.values()) timer.cancel();
  }
}

/** The volumes that the previous process left open, as hexadecimal IDs. */
export async function findUnclosedVolumes(
  context: EngineContext,
  { hasLogGap }: Pick<LostLogs, 'hasLogGap'>,
): Promise<ReadonlySet<string>> {
  const { sharedSegments, oldLogs, openMarkers } = context;
  const noted: string[] = [];
  // A gap may have held the change of the head that named this gateway.
  for (const id of openMarkers.volumes)
    if ((await isOpenHere(context, id)) || (await hasLogGap()))
      noted.push(volumeIdBytes(id).toString('hex'));
    else await openMarkers.remove(id);
  return new Set([...sharedSegments.claimants(), ...oldLogs.claimants(), ...noted]);
}

/** Assumes that the volume is open here if the head row cannot be read. */
async function isOpenHere({ tables, gateway }: EngineContext, id: string): Promise<boolean> {
  try {
    return (await findHead(tables, id))?.gateway === gateway;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return true;
  }
}
