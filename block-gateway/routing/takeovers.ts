/** Takes volumes from unreachable gateways. */
import { Failure, isFailure } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { noHolder, type VolumeHead } from '../engine/head/head.ts';
import { isHeldBy, lostVolume } from '../engine/head/head-row.ts';
import { raiseEpoch } from '../engine/head/raise-epoch.ts';
import type { Attachments } from '../volumes/attachments.ts';
import { volumeIdOf } from '../volumes/contents/content-row.ts';
import { invalidateIfLocal } from '../volumes/holder/holdings.ts';

export class Takeovers {
  private readonly context: EngineContext;
  private readonly attachments: Attachments;
  private readonly onTaken: () => void;

  constructor(context: EngineContext, attachments: Attachments, onTaken: () => void) {
    this.context = context;
    this.attachments = attachments;
    this.onTaken = onTaken;
  }

  /** The attachment of a guest that may have unflushed writes at the holder, if it exists. */
  async writeBackGuest(head: VolumeHead): Promise<string | undefined> {
    if (head.writeBack === undefined) return undefined;
    return (await this.attachments.identified(`${volumeIdOf(head)}.${head.writeBack}`))?.id;
  }

  /** Undefined if a takeover loses no write that a client could miss. */
  async refusalOf(head: VolumeHead): Promise<Failure | undefined> {
    const attachment = await this.writeBackGuest(head);
    if (attachment === undefined && head.durability === 'replicated') return undefined;
    const reason =
      head.durability === 'local'
        ? 'with durability local it may have the only copy of flushed writes'
        : 'a server may still be running there';
    const message = `The gateway that has the volume open is unreachable, and ${reason}. Start that machine, evacuate its server, or use \`pileus volume detach --force\``;
    return new Failure('unreachable', 'volume-holder-down', message, {
      facts: {
        volumeId: volumeIdOf(head),
        gateway: head.gateway,
        ...(attachment === undefined ? {} : { attachment }),
      },
    });
  }

  /** Fails with `fenced` if a field that justified the takeover has changed. */
  async take(seen: VolumeHead): Promise<void> {
    await invalidateIfLocal(this.context, seen);
    await raiseEpoch(this.context, seen.id, ({ writeBack, ...head }) => {
      const isAsSeen =
        isHeldBy(head, seen) &&
        head.gateway === seen.gateway &&
        head.durability === seen.durability &&
        writeBack === seen.writeBack;
      if (!isAsSeen) throw lostVolume(seen.id, seen.epoch, head.epoch);
      return { ...head, gateway: noHolder };
    });
    this.onTaken();
    const fields = { volumeId: volumeIdOf(seen), gateway: seen.gateway };
    this.context.log.warn(fields, 'took over a volume from an unreachable gateway');
  }

  /** The old holder serves reads until its lease ends, which matters to a multi-attached volume. */
  async outwaitLease(before: VolumeHead): Promise<void> {
    if (before.gateway !== noHolder) return;
    const { clock, settings } = this.context;
    const mayBeShared = await this.attachments.list(volumeIdOf(before)).then(
      (all) => all.length > 1,
      (error: unknown) => isFailure(error) || Promise.reject(error),
    );
    if (mayBeShared) await clock.sleep(settings.leaseMs);
  }
}
