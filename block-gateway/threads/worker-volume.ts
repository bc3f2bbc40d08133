/** A volume in a worker, with its NBD connections. `RemoteVolume` calls its methods. */
import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#common';
import { isHandedOver } from '../engine/closer.ts';
import type { EngineContext } from '../engine/context.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import type { Pin } from '../engine/points/pin-rows.ts';
import type { PinRequest } from '../engine/points/pinning.ts';
import type { Volume } from '../engine/volume.ts';
import { Connection } from '../nbd/connection.ts';
import type { DetachedSocket, MovableConnection } from '../nbd/exports.ts';
import { IoMeter } from '../nbd/io-meter.ts';
import type { IoBuffers } from '../nbd/reply-writer.ts';
import type { NbdWriter, WriterRules } from '../volumes/holder/held-volume.ts';
import { readPatiently } from '../volumes/holder/patient-read.ts';
import { Sessions } from '../volumes/holder/sessions.ts';
import { LimitedDevice } from '../volumes/limited-device.ts';
import type {
  ConnectionReport,
  MainCalls,
  RulesUpdate,
  ServeRequest,
  VolumeReport,
} from './calls.ts';
import { handOver } from './hand-over.ts';

export interface WorkerVolumeParts {
  readonly context: EngineContext;
  readonly buffers: IoBuffers;
  readonly main: Pick<MainCalls, 'meet'>;
  readonly onChange: () => void;
  readonly acquire: (connection: number) => Promise<void>;
}

interface Served {
  readonly connection: MovableConnection;
  readonly meter: IoMeter;
  readonly gone: AbortSignal;
  isClosed: boolean;
}

/** The rules for a connection that the main thread has ended already. */
const strictest: WriterRules = {
  isWriteThrough: true,
  mayResend: true,
  readsNeedLease: true,
  isMember: true,
};

export class WorkerVolume {
  /** Set once the volume is closed here. */
  hasLeft = false;
  private readonly volume: Volume;
  private readonly parts: WorkerVolumeParts;
  private readonly served = new Map<number, Served>();
  private rules = new Map<number, WriterRules>();
  private rulesSerial = 0;
  private reportSerial = 0;

  constructor(volume: Volume, parts: WorkerVolumeParts) {
    this.volume = volume;
    this.parts = parts;
    volume.ended.addEventListener('abort', () => {
      if (volume.failed !== undefined && isHandedOver(volume.failed)) return;
      // As in `MemberWriters`: the clients resend their requests to the next holder.
      for (const [id, { connection }] of this.served)
        if (this.rulesOf(id).mayResend) connection.destroy();
      parts.onChange();
    });
  }

  follow({ serial, rules }: RulesUpdate): void {
    if (serial < this.rulesSerial) return;
    this.rulesSerial = serial;
    this.rules = new Map(rules);
  }

  report(): VolumeReport {
    const { head, epoch, failed } = this.volume;
    const failure = failed && { kind: failed.kind, code: failed.code, sentence: failed.sentence };
    const connections = [...this.served].map(([id, served]) => reportOf(id, served));
    return { serial: ++this.reportSerial, head, epoch, failure, connections };
  }

  /** Does nothing: the main thread calls this only to get the state in the reply. */
  async refresh(): Promise<void> {}

  async serve(id: number, { client, socket, ...negotiated }: ServeRequest): Promise<void> {
    const { volume } = this;
    const { context, buffers, onChange } = this.parts;
    const ending = new AbortController();
    const gone = ending.signal;
    const cut = () => connection.destroy();
    const writer: NbdWriter = { volume, client, credential: undefined, gone, cut };
    const meter = new IoMeter(context.clock);
    const attachment = {
      device: this.deviceOf(id, writer),
      readOnly: false,
      meter,
      isWriteThrough: () => this.rulesOf(id).isWriteThrough,
      // A connection with other contexts than `base:allocation` stays in the main thread.
      status: () => [],
      noteEnd: (how: string) => {
        served.isClosed ||= how === 'closed';
      },
      release: () => {},
    };
    const ended = () => {
      if (gone.aborted) return;
      ending.abort(new Failure('closed', 'nbd-gone', 'The NBD client disconnected'));
      onChange();
    };
    const options = { settings: context.settings, log: context.log, buffers, counts: {}, ended };
    const connection = Connection.on(socket, { ...negotiated, attachment }, options);
    const served: Served = { connection, meter, gone, isClosed: false };
    this.served.set(id, served);
    if (volume.failed === undefined) connection.transmit();
    else connection.destroy();
  }

  /** Returns the connection's last report. */
  async disconnect(id: number): Promise<ConnectionReport | undefined> {
    const served = this.served.get(id);
    this.served.delete(id);
    served?.connection.destroy();
    return served && reportOf(id, served);
  }

  /**
   * Compare-and-set, since the change is a function of the main thread. If the row differs from
   * `before`, returns the row unchanged.
   */
  async replaceHead(
    proposal: { readonly before: VolumeHead; readonly after: VolumeHead } | undefined,
  ): Promise<{ readonly head: VolumeHead; readonly isReplaced: boolean }> {
    const differs = new Failure('conflict', 'volume-changed', 'The head row has changed. Retry');
    let present = this.volume.head;
    try {
      const head = await this.volume.change((row) => {
        present = row;
        if (proposal === undefined || !isDeepStrictEqual(row, proposal.before)) throw differs;
        return proposal.after;
      });
      return { head, isReplaced: true };
    } catch (error) {
      if (error !== differs) throw error;
      return { head: present, isReplaced: false };
    }
  }

  pin(request: Omit<PinRequest, 'meeting'>, meeting: number | undefined): Promise<Pin> {
    if (meeting === undefined) return this.volume.pin(request);
    const { main } = this.parts;
    const arrive = () => main.meet(meeting, 'arrive');
    const paused = () => main.meet(meeting, 'paused');
    return this.volume.pin({ ...request, meeting: { arrive, paused } });
  }

  readonly releasePin = (pin: Pin) => this.volume.releasePin(pin);
  readonly dropDrafts = () => this.volume.dropDrafts();
  readonly flush = () => this.volume.flush();
  readonly settle = () => this.volume.settle();
  readonly verifyLease = () => this.volume.lease.verify();
  readonly isCleaning = () => this.volume.isCleaning();
  readonly isWaitingForSpace = () => this.volume.isWaitingForSpace();
  readonly stats = async () => this.volume.stats();
  readonly space = async () => this.volume.space();
  readonly windDown = () => this.volume.windDown();
  readonly endWindDown = async () => this.volume.endWindDown();

  /** Returns the sockets of the connections that are still open. */
  async handOver(isRequired: boolean): Promise<(readonly [number, DetachedSocket])[]> {
    const connections = [...this.served.values()].map(({ connection }) => connection);
    await handOver({ context: this.parts.context, volume: this.volume, connections, isRequired });
    this.hasLeft = true;
    return [...this.served].flatMap(([id, { connection }]) => {
      const socket = connection.detach();
      if (socket === undefined) connection.destroy();
      return socket === undefined ? [] : [[id, socket] as const];
    });
  }

  async close(how: 'close' | 'discard'): Promise<void> {
    for (const { connection } of this.served.values()) connection.destroy();
    await this.volume[how]();
    this.hasLeft = true;
    // A connection may have arrived meanwhile.
    for (const { connection } of this.served.values()) connection.destroy();
  }

  private rulesOf(id: number): WriterRules {
    return this.rules.get(id) ?? strictest;
  }

  private deviceOf(id: number, writer: NbdWriter): LimitedDevice {
    const { volume } = this;
    const { context } = this.parts;
    const policy = {
      mayReadNow: () => !this.rulesOf(id).readsNeedLease || volume.lease.holds(),
      read: (_writer: NbdWriter, read: () => Promise<void>): Promise<void> =>
        this.rulesOf(id).isMember
          ? readPatiently({ writer, policy, clock: context.clock }, read)
          : read(),
    };
    // Only connections that fence no other connection leave the main thread, so each is a session
    // by itself.
    let isHeld = false;
    const acquire = async () => {
      if (!isHeld) await this.parts.acquire(id);
      isHeld = true;
    };
    const right = { isHeld: () => isHeld, isFenced: () => false, acquire };
    const session = new Sessions(context.log).join({ writer, right, isMultiConn: false });
    return new LimitedDevice({ seat: { volume }, writer, policy: () => policy, session });
  }
}

function reportOf(id: number, { meter, gone, isClosed }: Served): ConnectionReport {
  return { id, hasEnded: gone.aborted, isClosed, counts: meter.totals() };
}
