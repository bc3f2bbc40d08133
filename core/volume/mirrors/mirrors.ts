/** The volume mirrors (DESIGN.md). Their state is stored, so restarts resume. */
import { pollUntil } from '#common';
import type { VolumeCore } from '../core.ts';
import { describeEnds } from './check-primary.ts';
import { lostWritesProblems } from './divergence.ts';
import { failOver, handOver } from './failover.ts';
import { findShortfall, restoreMirrors } from './lost-peers.ts';
import { MirrorJobs } from './mirror-jobs.ts';
import type {
  ComparedVolume,
  Failover,
  MirrorComparison,
  MirrorDifference,
  MirrorLag,
  MirrorLink,
  MirrorPeer,
  Replacement,
  SingleVolumePage,
  VolumeMirrors,
} from './mirror-link.ts';
import { listCurrentMirrors } from './mirror-list.ts';
import { findPeer, isSending, isUsable } from './mirror-roles.ts';
import { MirrorStore } from './mirror-store.ts';
import { Receiver } from './receiver.ts';
import { isOutOfStep } from './reconcile.ts';

export class Mirrors implements VolumeMirrors {
  private readonly store: MirrorStore;
  private readonly jobs: MirrorJobs;
  private readonly closing = new AbortController();

  constructor(core: VolumeCore, link: MirrorLink) {
    this.store = new MirrorStore(core, link);
    this.jobs = new MirrorJobs(this.store);
  }

  peer(from: string): MirrorPeer {
    const { store } = this;
    const receiver = new Receiver(store, from);
    return {
      begin: (pin, volume) => receiver.begin(pin, volume),
      write: (batch) => receiver.write(batch),
      commit: (commit) => receiver.commit(commit),
      compare: (window) => receiver.compare(window),
      remove: (id, term, lineage) => receiver.remove(id, term, lineage),
      handOver: (ids, allowsAttached) => handOver(store, { to: from, ids, allowsAttached }),
      describe: (ids) => {
        // The caller is not a primary, so a secondary here must ask too.
        for (const id of ids) store.heardMs.delete(id);
        return describeEnds(store, { from, ids });
      },
    };
  }

  async failOver(request: Failover): Promise<void> {
    await this.list();
    await failOver(this.store, request);
  }

  ensureWritable(id: string): Promise<void> {
    return this.store.locked([id], async (rows) => {
      if (rows.every(isUsable)) await this.store.setAccess(id, 'read-write');
    });
  }

  async lag(): Promise<MirrorLag[]> {
    const { view, mirrors } = await this.list();
    return mirrors.flatMap((mirror) => {
      const { row, syncedUntilUs } = mirror;
      const unknown = this.store.faults.find(row.id, ['updates', 'base', 'content']);
      if (findPeer(view, row) === undefined || (!isSending(row) && unknown === undefined))
        return [];
      const { pendingBytes, error = unknown } = this.jobs.progressOf(mirror);
      return {
        region: row.peer,
        name: row.id,
        syncedUntilUs,
        pendingBytes,
        ...(error !== undefined && { error }),
        ...(unknown !== undefined && { unknown }),
        ...(row.verified_at_us !== 0 && { verifiedAtUs: row.verified_at_us }),
      };
    });
  }

  async compare({ region, name, isRefill }: MirrorComparison): Promise<ComparedVolume[]> {
    const { verifier } = this.jobs;
    const listCompared = async () => {
      const { view, mirrors } = await this.list();
      return mirrors
        .filter(({ row }) => row.role !== 'ended' && findPeer(view, row)?.name === region)
        .filter((mirror) => mirror.isWanted || !isSending(mirror.row))
        .filter((mirror) => name === undefined || [mirror.row.id, mirror.name].includes(name))
        .map(({ row }) => row.id);
    };
    const demands = (await listCompared()).map((id) => verifier.demand(id, isRefill !== true));
    const { clock } = this.store.core;
    const { signal } = this.closing;
    try {
      await pollUntil({ clock, everyMs: this.jobs.tickMs, limitMs: Infinity, signal }, async () => {
        if (demands.every(({ stage }) => stage === 'done')) return true;
        if (!(await this.store.link.view()).peers.some((peer) => peer.name === region))
          verifier.settle(demands, `Region ${region} was removed`);
        // A mirror that has ended meanwhile has nothing to compare.
        const remaining = new Set(await listCompared());
        verifier.settle(demands.filter(({ id }) => !remaining.has(id)));
        return false;
      });
    } finally {
      verifier.settle(demands, 'The comparison was interrupted. Repeat it');
    }
    return demands.map(({ id, differences, error }) => ({
      name: id,
      differences,
      ...(error !== undefined && { error }),
    }));
  }

  async listUnderReplicated(after: string, limit: number): Promise<SingleVolumePage> {
    const { view, mirrors } = await this.list();
    const all = mirrors.flatMap((mirror) => {
      const shortfall = findShortfall(mirror, view);
      if (shortfall === undefined) return [];
      const error = shortfall.error ?? this.jobs.progressOf(mirror).error;
      return { ...shortfall, ...(error !== undefined && { error }) };
    });
    const rest = all.filter(({ name }) => name > after);
    const resources = rest.sort((one, other) => (one.name < other.name ? -1 : 1)).slice(0, limit);
    return { total: all.length, resources };
  }

  async protect(replacements: readonly Replacement[]): Promise<void> {
    await this.list();
    await restoreMirrors(this.store, replacements);
  }

  async findDifference(id: string): Promise<MirrorDifference | undefined> {
    const { store } = this;
    const record = store.isReconciled(id) ? undefined : await store.link.records.find(id);
    if (record !== undefined && isOutOfStep((await store.find([id]))[0], record))
      return {
        detail: `has another state of its mirror with region ${record.peer} in the storage`,
        repair: () => store.locked([id], async ([row]) => `its role is now ${row?.role ?? 'none'}`),
      };
    const fault = store.faults.find(id);
    return fault === undefined ? undefined : { detail: `is not replicated: ${fault}` };
  }

  problems(): Promise<string[]> {
    return lostWritesProblems(this.store.core);
  }

  async close(): Promise<void> {
    this.closing.abort();
    await this.jobs.close();
  }

  private async list() {
    const view = await this.store.link.view();
    return { view, mirrors: await listCurrentMirrors(this.store, view) };
  }
}
