/** Runs the volume mirrors (decision 71). All state is in `volume_mirror`, so restarts resume. */
import { updateRows } from '#cloud/state';
import { messageOf, pollUntil, type RunningWorker, startWorker, unlessLate } from '#common';
import type { VolumeCore } from '../core.ts';
import { failOver, handOver } from './failover.ts';
import type {
  Failover,
  MirrorLag,
  MirrorLink,
  MirrorPeer,
  RegionView,
  VolumeMirrors,
} from './mirror-link.ts';
import { addMirrors, type ListedMirror, listMirrors } from './mirror-list.ts';
import { targetOf } from './mirror-rules.ts';
import { isSending, isUsable, MirrorStore, noTransfer } from './mirror-store.ts';
import { Receiver } from './receiver.ts';
import { Sender } from './sender.ts';

/** The work on one volume, or on the volumes of one group. */
interface Job {
  readonly sender: Sender;
  dueMs: number;
  failure?: { readonly message: string; readonly sinceMs: number } | undefined;
}

const roundsMax = 16;
/** First copies may take hours, and must leave room for the other volumes' rounds. */
const firstCopiesMax = 4;
/** After so many intervals without success, `replication_status` is `error`. */
const failedIntervalsMax = 6;
const closeMsMax = 2_000;

const keyOf = ({ row, groupId, isWanted }: ListedMirror): string =>
  [isWanted ? (groupId ?? row.id) : `ending ${row.id}`, row.role, row.peer].join(' ');

export class Mirrors implements VolumeMirrors {
  private readonly store: MirrorStore;
  private readonly worker: RunningWorker;
  private readonly jobs = new Map<string, Job>();
  private readonly running = new Map<readonly ListedMirror[], Promise<void>>();

  constructor(core: VolumeCore, link: MirrorLink) {
    this.store = new MirrorStore(core, link);
    const idleMs = Math.min(1_000, core.settings.mirrorIntervalMs / 10);
    this.worker = startWorker(
      { name: 'volume mirrors', step: (signal) => this.schedule(signal) },
      { clock: core.clock, log: core.log, restRatio: 0, idleMs },
    );
  }

  peer(from: string): MirrorPeer {
    const receiver = new Receiver(this.store, from);
    return {
      begin: (pin, volume) => receiver.begin(pin, volume),
      write: (batch) => receiver.write(batch),
      commit: (commit) => receiver.commit(commit),
      remove: (id, term) => receiver.remove(id, term),
      handOver: (ids, allowsAttached) => handOver(this.store, { to: from, ids, allowsAttached }),
    };
  }

  async failOver(request: Failover): Promise<void> {
    await this.list(await this.store.link.view());
    await failOver(this.store, request);
  }

  ensureWritable(id: string): Promise<void> {
    return this.store.locked([id], async (rows) => {
      if (rows.every(isUsable)) await this.store.setAccess(id, 'read-write');
    });
  }

  async lag(): Promise<MirrorLag[]> {
    const mirrors = await this.list(await this.store.link.view());
    return mirrors
      .filter(({ row }) => isSending(row))
      .map((mirror) => {
        const { id, peer } = mirror.row;
        const job = this.jobs.get(keyOf(mirror));
        const pendingBytes = job?.sender.pendingBytes.get(id) ?? 0;
        return {
          region: peer,
          name: id,
          syncedUntilUs: mirror.syncedUntilUs,
          pendingBytes,
          ...(job?.failure && { error: job.failure.message }),
        };
      });
  }

  /** A round that waits for a slow link is abandoned, and resumes at the next start. */
  async close(): Promise<void> {
    await this.worker.stop();
    await unlessLate(this.store.core.clock, closeMsMax, Promise.all(this.running.values()));
  }

  private async list({ peers }: RegionView): Promise<ListedMirror[]> {
    await addMirrors(
      this.store,
      peers.map(({ name }) => name),
    );
    return listMirrors(this.store.core);
  }

  private async schedule(signal: AbortSignal): Promise<'idle'> {
    const { core, link } = this.store;
    // Read first: the rows of a round that ends during the listing would be stale.
    const busy = new Set([...this.running.keys()].flat().map(({ row }) => row.id));
    const view = await link.view();
    const sets = Map.groupBy(
      (await this.list(view)).filter((mirror) => needsWork(mirror, view)),
      keyOf,
    );
    for (const key of this.jobs.keys()) if (!sets.has(key)) this.jobs.delete(key);
    for (const key of sets.keys())
      if (!this.jobs.has(key))
        this.jobs.set(key, { sender: new Sender(this.store, signal), dueMs: 0 });
    const due = [...this.jobs].filter(([, job]) => job.dueMs <= core.clock.monotonicMs());
    const isFirstCopy = (set: readonly ListedMirror[]) => set.some(({ row }) => row.pin === null);
    for (const [key, job] of due.sort(([, one], [, other]) => one.dueMs - other.dueMs)) {
      const set = sets.get(key) ?? [];
      if (set.some(({ row }) => busy.has(row.id))) continue;
      if (isFirstCopy(set) && [...this.running.keys()].filter(isFirstCopy).length >= firstCopiesMax)
        continue;
      const polling = { clock: core.clock, everyMs: 20, limitMs: Infinity, signal };
      await pollUntil(polling, () => this.running.size < roundsMax);
      this.running.set(
        set,
        this.run(job, set, view).finally(() => this.running.delete(set)),
      );
    }
    return 'idle';
  }

  private async run(job: Job, set: readonly ListedMirror[], view: RegionView): Promise<void> {
    const { clock, log, settings } = this.store.core;
    const intervalMs = settings.mirrorIntervalMs;
    const startedMs = clock.monotonicMs();
    try {
      const hasChanged = await this.work(job, set, view);
      // The longer pause lets the gateway close an unused volume, whose rounds then need no pin.
      job.dueMs = hasChanged ? startedMs + intervalMs : clock.monotonicMs() + 1.1 * intervalMs;
      job.failure = undefined;
    } catch (error) {
      const volumes = set.map(({ row }) => row.id);
      if (job.failure === undefined)
        log.warn({ volumes, reason: messageOf(error) }, 'cannot update a volume mirror; retrying');
      job.failure = { message: messageOf(error), sinceMs: job.failure?.sinceMs ?? startedMs };
      job.dueMs = clock.monotonicMs() + Math.min(2_000, intervalMs / 5);
      if (startedMs - job.failure.sinceMs > failedIntervalsMax * intervalMs)
        await this.markFailed(volumes).catch((cause: unknown) =>
          log.error({ err: cause, volumes }, 'cannot record the failure of a volume mirror'),
        );
    }
  }

  private async markFailed(ids: readonly string[]): Promise<void> {
    for (const id of ids)
      for (const replication_status of ['enabling', 'enabled'])
        await updateRows(
          this.store.core.db,
          'volume',
          { id, replication_status },
          { replication_status: 'error' },
        );
  }

  /** Returns whether data was sent. */
  private async work(job: Job, set: readonly ListedMirror[], view: RegionView): Promise<boolean> {
    const { store } = this;
    const rows = set.map(({ row }) => row);
    const ids = rows.map(({ id }) => id);
    const [first] = set;
    if (first === undefined) return false;
    const { role } = first.row;
    const peer = view.peers.find(({ name }) => name === first.row.peer);
    const locked = (work: (current: typeof rows) => Promise<unknown>) =>
      store.locked(ids, (current) => work(current.filter((row) => row.role === role)));
    if (role === 'promoting') await locked((current) => store.promote(current));
    else if (role === 'secondary')
      await new Receiver(store, first.row.peer).remove(first.row.id, first.row.term);
    else if (!first.isWanted) {
      if (await store.core.operations.restore.holdsDeletions()) return false;
      const isRemoved =
        role === 'ended' ||
        peer === undefined ||
        (await store.link.peer(peer.name, true).remove(first.row.id, first.row.term));
      if (isRemoved || first.specsJson === undefined)
        await locked((current) => Promise.all(current.map(({ id }) => store.forget(id))));
    } else if (peer === undefined) {
      const target = targetOf(
        { specs_json: first.specsJson ?? '{}' },
        view.peers.map(({ name }) => name),
      );
      if (target === undefined || role !== 'primary')
        throw new Error(`Region ${first.row.peer} is not joined`);
      await locked((current) =>
        store.update(current, { ...noTransfer, peer: target, is_origin: 1, pin: null }),
      );
    } else if (peer.isReachable) return job.sender.round(rows);
    // No pin is taken meanwhile, so a range that is written many times crosses the link once.
    else throw new Error(`Region ${peer.name} is unreachable`);
    return false;
  }
}

function needsWork({ row, isWanted }: ListedMirror, { peers }: RegionView): boolean {
  // An incomplete first copy from a removed region is of no use.
  if (row.role === 'secondary')
    return row.pin === null && !peers.some(({ name }) => name === row.peer);
  return row.role === 'ended' ? !isWanted : row.role !== 'yielding';
}
