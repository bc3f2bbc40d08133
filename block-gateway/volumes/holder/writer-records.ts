/**
 * Keeps a volume's stored writers (../../nbd/DESIGN.md). A client without a connection may only be
 * idle, so silence never ends its record:
 *   1. A writable connection is recorded, by its attachment and address, before it is served.
 *   2. The record ends when a connection that has written sends DISC. A connection that has not
 *      written takes back only its own record, and only if the client ended it.
 *   3. A client's first write marks the records of other clients as fenced. Those of its own
 *      export are removed instead, since they may be its own under an earlier address.
 */
import { isFailure, KeyedLocks } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import {
  changeWriters,
  isSameOrigin,
  type Origin,
  readWriters,
  type StoredWriter,
} from './writer-rows.ts';

export type NewWriter = Pick<StoredWriter, keyof Origin | 'isRemote' | 'isShared'>;

export interface ConnectionEnd {
  /** Also if its writes were refused. */
  readonly hasWritten: boolean;
  /** `closed` is a DISC. `interrupted` is the gateway's doing, and the client may not notice. */
  readonly how: 'closed' | 'interrupted' | 'broken';
}

/** One connection's view of its record. */
export interface WriterRecord {
  isFenced(): boolean;
  /** Another client was a writer of the volume when this one connected. */
  readonly hasRival: boolean;
  /** It has become the volume's only writer. No write waits for that to be stored. */
  takeOver(): void;
  leave(end: () => Promise<ConnectionEnd>): void;
}

/** The connections of one origin at this gateway. */
interface Present {
  connections: number;
  hasWritten: boolean;
  isFenced: boolean;
  /** The record outlasts these connections. */
  mustStay: boolean;
  /** Connections up to this number have been replaced, so their ends say nothing. */
  replacedUntil: number;
}

const keyOf = (volume: string, { attachment, address }: Origin) =>
  `${volume} ${attachment} ${address}`;

export class WriterRecords {
  private readonly context: EngineContext;
  private readonly present = new Map<string, Present>();
  /** A volume's changes are stored in their order. */
  private readonly locks = new KeyedLocks();
  private lastConnection = 0;

  constructor(context: EngineContext) {
    this.context = context;
  }

  list(volume: string): Promise<StoredWriter[]> {
    return this.locks.within(volume, () => readWriters(this.context.tables, volume));
  }

  /** Resolves when the changes that this gateway has begun are stored. */
  async settled(volumes: readonly string[]): Promise<void> {
    await Promise.all(volumes.map((volume) => this.locks.within(volume, async () => {})));
  }

  /** For clients that are known to have stopped. Returns their records. */
  async forget(volume: string, select: (one: StoredWriter) => boolean): Promise<StoredWriter[]> {
    const before = await this.locks.within(volume, () =>
      changeWriters(this.context.tables, volume, (all) => all.filter((one) => !select(one))),
    );
    return before.filter(select);
  }

  join(volume: string, writer: NewWriter): Promise<WriterRecord> {
    return this.locks.within(volume, async () => {
      const { tables, gateway } = this.context;
      const isOwn = (one: Origin) => isSameOrigin(one, writer);
      const before = await changeWriters(tables, volume, (all) => [
        ...all.filter((one) => !isOwn(one)),
        { ...writer, isFenced: all.find(isOwn)?.isFenced ?? false, gateway },
      ]);
      const key = keyOf(volume, writer);
      const earlier = before.find(isOwn);
      const present = this.present.get(key) ?? {
        connections: 0,
        hasWritten: false,
        isFenced: false,
        mustStay: earlier !== undefined,
        replacedUntil: 0,
      };
      present.connections++;
      present.isFenced = earlier?.isFenced ?? false;
      this.present.set(key, present);
      const number = ++this.lastConnection;
      return {
        isFenced: () => present.isFenced,
        hasRival: before.some((one) => !isOwn(one) && !one.isFenced && !one.isShared),
        takeOver: () =>
          this.later(volume, () => {
            present.hasWritten = true;
            // It counts again, even if another address had replaced it.
            present.replacedUntil = Math.min(present.replacedUntil, number - 1);
            return this.takeOver(volume, writer);
          }),
        leave: (end) =>
          this.later(volume, async () => {
            noteEnd(present, number, await end());
            if (--present.connections > 0) return;
            this.present.delete(key);
            if (present.mustStay) return;
            // The client may have continued at another gateway.
            const isLeft = (one: StoredWriter) => isOwn(one) && one.gateway === gateway;
            await changeWriters(tables, volume, (all) => all.filter((one) => !isLeft(one)));
          }),
      };
    });
  }

  private async takeOver(volume: string, writer: NewWriter): Promise<void> {
    if (writer.isShared) return;
    await changeWriters(this.context.tables, volume, (all) =>
      all.flatMap((one) => {
        if (isSameOrigin(one, writer) || one.isShared || one.isFenced) return one;
        const present = this.present.get(keyOf(volume, one));
        // A connected client that has only read may be the destination of a migration.
        if (present !== undefined && !present.hasWritten && !present.mustStay) return one;
        if (isOtherClient(one, writer)) {
          if (present !== undefined) present.isFenced = true;
          return { ...one, isFenced: true };
        }
        if (present === undefined) return [];
        Object.assign(present, { mustStay: false, replacedUntil: this.lastConnection });
        return one;
      }),
    );
  }

  private later(volume: string, work: () => Promise<void>): void {
    this.locks.within(volume, work).catch((err: unknown) => {
      if (!isFailure(err) || err.kind === 'bug') throw err;
      const message = `Could not store who writes the volume. If a client that has stopped is in the way, run: pileus volume release ${volume}`;
      this.context.log.warn({ err, volumeId: volume }, message);
    });
  }
}

function noteEnd(present: Present, number: number, { hasWritten, how }: ConnectionEnd): void {
  if (number <= present.replacedUntil) return;
  if (how !== 'closed') present.mustStay ||= hasWritten || how === 'interrupted';
  else if (hasWritten) Object.assign(present, { mustStay: false, replacedUntil: number });
}

/**
 * A mount's export is for one host, so another address is another client. But a client on a member
 * has another address whenever that member holds the shared one.
 */
const isOtherClient = (one: StoredWriter, writer: NewWriter): boolean =>
  one.attachment !== writer.attachment ||
  (writer.attachment.startsWith('mount-') && one.isRemote && writer.isRemote);
