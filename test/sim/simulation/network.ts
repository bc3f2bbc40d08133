/** The simulated network, which delays, duplicates, reorders and drops calls to devices. */
import { Failure, type Random, type Timer, type VirtualClock } from '#common';
import type { AcceptOutcome, BlobKey, DeviceService, RowKey, RowWrite, Version } from '#wire';

export interface Caller {
  readonly name: string;
  /** A dead caller receives no replies, but its requests may still arrive. */
  readonly isAlive: () => boolean;
  /** Delivers a reply, after any pause of the caller. */
  readonly deliver: (answer: () => void) => void;
  readonly ringEpoch: () => number;
}

/** A machine. A call reaches the device that is running when it arrives. */
export interface Callee {
  readonly name: string;
  readonly device: DeviceService | undefined;
  /** Callers with an older ring are rejected. */
  readonly ringEpoch: number;
  /** How often it may have lost acknowledged data. */
  readonly losses: number;
}

/** Whether and when a duplicate may arrive. `value` is `late`, for a row that is no tombstone. */
type Duplication = 'never' | 'soon' | 'late' | 'value';

export interface NetworkConditions {
  readonly loss: number;
  readonly duplicates: number;
  /** The minimum one-way delay. The usual delay is up to twice this. */
  readonly delayMs: number;
  /** The share of messages that arrive again hours later, as from a stuck connection. */
  readonly stuck: number;
  /** The share of replies that are lost, in addition to `loss`. */
  readonly mute?: number;
}

/** A one-time fault trigger, which fires at a particular message. */
export interface FaultTrigger {
  /** The name of the caller or the callee. */
  readonly at: string;
  /** The kind of message. The default is any. */
  readonly what?: string;
  /** Before it is sent, before it arrives, or between its effect and its reply. */
  readonly when: 'send' | 'arrive' | 'done';
  /** Restricts the trigger to messages about these rows. */
  readonly isAbout?: (row: RowKey) => boolean;
  readonly spring: (row: RowKey | undefined) => void;
}

interface Unheard {
  readonly by: string;
  readonly isAbout: (row: RowKey) => boolean;
}

interface Held extends Unheard {
  readonly forMs: number;
}

/** Drops messages about these rows, except to the devices that `reaches` accepts. */
export interface RowFilter {
  readonly isAbout: (row: RowKey) => boolean;
  readonly reaches: (device: string) => boolean;
}

export const healthyNetwork: NetworkConditions = {
  loss: 0,
  duplicates: 0,
  delayMs: 0.5,
  stuck: 0.01,
};
const lateMs = 60_000;
/** A call without a reply fails after this time. */
const lostAfterMs = 30_000;

export class Network {
  conditions: NetworkConditions = healthyNetwork;
  /** The longest delay of a stuck message, which exceeds the lifetime of tombstones. */
  stuckMsMax = 5 * 3_600_000;
  /** If set, all row writes but tombstones are replayed after at least this time. */
  writesAgainMs: number | undefined;
  /** Partitioned pairs of caller and callee. */
  readonly cuts = new Set<string>();
  readonly traps = new Set<FaultTrigger>();
  /** One caller's requests for these rows take effect, but get no reply. */
  readonly unheard = new Set<Unheard>();
  /** One caller's writes to these rows are delayed. */
  readonly held = new Set<Held>();
  rowFilter: RowFilter | undefined;
  /** Called after a request has taken effect. */
  onDone: (at: string, what: string) => void = () => undefined;
  /** Called before a device deletes a blob. */
  onDeleting: (at: string, key: BlobKey) => void = () => undefined;
  /** Called when a row arrives at any device. */
  onRow: (meta: Buffer) => void = () => undefined;
  /** Every kind of message that was ever sent. */
  readonly kinds = new Set<string>();
  messages = 0;
  private healings = 0;
  /** The devices that took a write, by its version. */
  private readonly takers = new Map<string, Set<string>>();
  private readonly time: VirtualClock;
  private readonly random: Random;
  private readonly note: (what: string) => void;
  /** The first unexpected error, which ends the simulation. */
  failure: unknown;

  constructor(time: VirtualClock, random: Random, note: (what: string) => void) {
    this.time = time;
    this.random = random;
    this.note = note;
  }

  fail(error: unknown): void {
    this.failure ??= error;
  }

  /** Ends all network faults. */
  heal(): void {
    this.conditions = healthyNetwork;
    this.cuts.clear();
    this.unheard.clear();
    this.healings += 1;
  }

  private takersOf(written: Version): Set<string> {
    const name = `${written.timeUs} ${written.coordinator}`;
    const takers = this.takers.get(name) ?? new Set();
    this.takers.set(name, takers);
    return takers;
  }

  link(from: Caller, to: Callee): DeviceService {
    const call = <T>(
      what: string,
      run: (device: DeviceService) => Promise<T>,
      again: Duplication = 'late',
      row?: RowKey,
    ) => this.carry({ from, to, what, again, run, ...(row === undefined ? {} : { row }) });
    return {
      readRow: (key, want) => call('read-row', (device) => device.readRow(key, want), 'late', key),
      acceptRow: (write) => this.accept(from, to, write),
      prepareRow: (key, ballot) =>
        call('prepare', (device) => device.prepareRow(key, ballot), 'late', key),
      scanRows: (request) => call('scan', (device) => device.scanRows(request)),
      aggregate: (table, partition, hash, fence) =>
        call('aggregate', (device) => device.aggregate(table, partition, hash, fence)),
      putBlob: (key, chunks, options) => {
        const copies = chunks.map((chunk) => Buffer.from(chunk));
        return call('put-blob', (device) => device.putBlob(key, copies, options));
      },
      openBlob: async (key, options) => {
        const open = (device: DeviceService) => device.openBlob(key, options);
        const writer = await call('open-blob', open, 'never');
        return {
          append: async (chunks) => {
            const copies = chunks.map((chunk) => Buffer.from(chunk));
            await call('append', () => writer.append(copies), 'never');
          },
          commit: () => call('commit', () => writer.commit(), 'never'),
          abort: () => writer.abort(),
        };
      },
      readBlob: (key, offset, length) =>
        call('read-blob', (device) => device.readBlob(key, offset, length)),
      statBlob: (key) => call('stat-blob', (device) => device.statBlob(key)),
      deleteBlob: (key) =>
        call('delete-blob', (device) => {
          this.onDeleting(to.name, key);
          return device.deleteBlob(key);
        }),
      listBlobs: (request) => call('list-blobs', (device) => device.listBlobs(request)),
      raiseFence: (fence) => call('raise-fence', (device) => device.raiseFence(fence)),
      status: () => call('status', (device) => device.status()),
      survey: (request) => call(request.what, (device) => device.survey(request)),
    };
  }

  private accept(from: Caller, to: Callee, write: RowWrite): Promise<AcceptOutcome> {
    const takers = this.takersOf(write.version);
    const { losses } = to;
    return this.carry({
      from,
      to,
      what: 'accept-row',
      again: duplicationOf(write),
      row: write.key,
      run: (device) => {
        this.onRow(write.meta);
        return device.acceptRow(write);
      },
      onDone: ({ outcome }) => {
        if (outcome === 'ok') takers.add(to.name);
      },
      leftNoTrace: () => takers.size <= 1 && to.losses > losses,
    });
  }

  private carry<T>(request: {
    readonly from: Caller;
    readonly to: Callee;
    readonly what: string;
    /** `never` for the pieces of a stream, which a connection does not duplicate. */
    readonly again: Duplication;
    readonly row?: RowKey;
    readonly run: (device: DeviceService) => Promise<T>;
    readonly onDone?: (value: T) => void;
    /** Whether its effect was lost with a disk before it reached any other device. */
    readonly leftNoTrace?: () => boolean;
  }): Promise<T> {
    const { from, to, what, row, run } = request;
    const ringEpoch = from.ringEpoch();
    const { healings } = this;
    let tookEffect = false;
    return new Promise((resolve, reject) => {
      let patience: Timer | undefined;
      const answer = (settle: () => void) => {
        const { mute = 0 } = this.conditions;
        if (this.isLost(from, to) || (mute > 0 && this.random.unit() < mute)) return;
        if (row !== undefined && this.isUnheard(from, row)) return;
        this.time.after(this.delayMs(), () =>
          from.deliver(() => {
            patience?.cancel();
            settle();
          }),
        );
      };
      const arrive = () => {
        if (this.isCut(from, to)) return;
        this.messages += 1;
        this.note(`${from.name} ${to.name} ${what}`);
        this.spring(to.name, what, 'arrive', row);
        const { device } = to;
        if (device === undefined) return answer(() => reject(away(to.name)));
        if (ringEpoch < to.ringEpoch) return answer(() => reject(stale(to.name)));
        run(device).then(
          (value) => {
            tookEffect = true;
            request.onDone?.(value);
            this.onDone(to.name, what);
            this.spring(to.name, what, 'done', row);
            if (to.device === device) answer(() => resolve(value));
          },
          (error: unknown) => answer(() => reject(error)),
        );
      };
      // A write may legally first arrive hours late, but after a check it would look like a loss.
      const arriveLate = () => {
        if (healings === this.healings || (tookEffect && request.leftNoTrace?.() !== true))
          arrive();
      };
      this.kinds.add(what);
      this.spring(from.name, what, 'send', row);
      // The trigger may have killed the caller.
      if (!from.isAlive()) return;
      patience = this.time.after(lostAfterMs, () => from.deliver(() => reject(lost(to.name))));
      if (row !== undefined && this.rowFilter?.isAbout(row) && !this.rowFilter.reaches(to.name))
        return;
      const heldMs = what === 'accept-row' && row !== undefined ? this.heldMs(from, row) : 0;
      if (!this.isLost(from, to)) this.time.after(this.delayMs() + heldMs, arrive);
      if (request.again !== 'never' && this.random.unit() < this.conditions.duplicates)
        this.time.after(this.random.unit() * this.delayMs() * 100, arrive);
      const lateByMs = this.stuckMs(request.again);
      if (lateByMs !== undefined) this.time.after(lateByMs, arriveLate);
    });
  }

  /** Undefined for a message that is not stuck. */
  private stuckMs(again: Duplication): number | undefined {
    const { random, stuckMsMax, writesAgainMs } = this;
    if (again === 'never' || again === 'soon') return undefined;
    if (again === 'value' && writesAgainMs !== undefined)
      return writesAgainMs + random.unit() * (stuckMsMax - writesAgainMs);
    return random.unit() < this.conditions.stuck ? random.unit() * stuckMsMax : undefined;
  }

  private spring(
    at: string,
    what: string,
    when: FaultTrigger['when'],
    row: RowKey | undefined,
  ): void {
    // Iterate over a copy: a trigger may add another, which is meant for a later message.
    for (const trap of [...this.traps]) {
      if (trap.at !== at || trap.when !== when) continue;
      if (trap.what !== undefined && trap.what !== what) continue;
      if (trap.isAbout !== undefined && (row === undefined || !trap.isAbout(row))) continue;
      this.traps.delete(trap);
      trap.spring(row);
    }
  }

  private isUnheard(from: Caller, row: RowKey): boolean {
    for (const { by, isAbout } of this.unheard) if (by === from.name && isAbout(row)) return true;
    return false;
  }

  private heldMs(from: Caller, row: RowKey): number {
    for (const { by, isAbout, forMs } of this.held)
      if (by === from.name && isAbout(row)) return forMs;
    return 0;
  }

  private isCut(from: Caller, to: Callee): boolean {
    return this.cuts.has(`${from.name} ${to.name}`);
  }

  private isLost(from: Caller, to: Callee): boolean {
    return this.isCut(from, to) || this.random.unit() < this.conditions.loss;
  }

  /** One message in a hundred takes far longer, which reorders messages. */
  private delayMs(): number {
    const { delayMs } = this.conditions;
    const usual = delayMs * (1 + this.random.unit());
    return Math.min(this.random.unit() < 0.01 ? usual * 50 : usual, lateMs);
  }
}

/** Devices accept a repair copy despite purged tombstones, so it must not outlive them. */
function duplicationOf({ copied, deleted }: RowWrite): Duplication {
  if (copied === true) return 'soon';
  return deleted ? 'late' : 'value';
}

function lost(device: string): Failure {
  return new Failure('unreachable', 'connection-lost', 'The connection was lost', {
    facts: { device },
  });
}

/** A node refuses the connection and not the request, so the caller sees it as unreachable. */
function stale(device: string): Failure {
  return new Failure('unreachable', 'stale-ring', 'The ring has changed since', {
    facts: { device },
  });
}

function away(device: string): Failure {
  return new Failure('unreachable', 'device-away', 'This device is off', { facts: { device } });
}
