/** What `pileus share` does. A change returns when clients get it. */
import { Failure, pollUntil } from '#common';
import type { VolumeCore } from '../core.ts';
import { newRequester } from '../operator/run.ts';
import { defaultType } from '../resources/types/types.ts';
import {
  changeShare,
  createShare,
  deleteShare,
  getShareRow,
  type NewShare,
  type ShareChange,
} from './share-changes.ts';
import { listShares, type ShareView, shareView } from './share-views.ts';

const servedMs = 120_000;
/** A first attempt may fail, as while the address moves. */
const failingMs = 5_000;

export function sharesForOperator(core: VolumeCore) {
  const show = async (name: string) => shareView(core, await getShareRow(core.db, name));
  return {
    list: (projectId?: string) => listShares(core, projectId),
    show,
    async create(spec: Omit<NewShare, 'type'>): Promise<ShareView> {
      const type = await defaultType(core, spec.projectId);
      return await untilServed(
        core,
        await createShare(core, newRequester(core), { ...spec, type }),
      );
    },
    async set(name: string, change: ShareChange): Promise<ShareView> {
      const { id } = await show(name);
      await changeShare(core, newRequester(core), id, change);
      return await untilServed(core, id);
    },
    async delete(name: string): Promise<ShareView> {
      const share = await show(name);
      await deleteShare(core, newRequester(core), share.id);
      return share;
    },
  };
}

/** The installation of packages does not count against the limit. */
async function untilServed(core: VolumeCore, id: string): Promise<ShareView> {
  const { clock, shares } = core;
  let [sinceMs, wellMs] = [clock.monotonicMs(), clock.monotonicMs()];
  const view = await pollUntil({ clock, everyMs: 100, limitMs: Infinity }, async () => {
    await shares.publish();
    const now = await shareView(core, await getShareRow(core.db, id));
    const nowMs = clock.monotonicMs();
    if (shares.reports.some((one) => one.delay)) sinceMs = nowMs;
    if (now.status === 'starting') wellMs = nowMs;
    return (
      (now.status === 'available' || nowMs - sinceMs > servedMs || nowMs - wellMs > failingMs) &&
      now
    );
  });
  if (view?.status === 'available') return view;
  const why = view?.problem ?? 'no machine has started it. Check pileus status';
  const message = `The share ${view?.name} is stored, but is not served yet: ${why}`;
  throw new Failure('busy', 'share-not-served', message);
}
