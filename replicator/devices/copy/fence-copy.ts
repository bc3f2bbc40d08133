/** Copies all active fences to new or replaced devices. Each source is read once. */
import { isFailure } from '#common';
import { deviceScanEntriesMax, type Fence } from '#wire';
import { paged } from '../compare/merge.ts';
import type { DeviceClient } from '../device-client.ts';
import { copySlots } from './copy-slots.ts';
import { inWindow } from './window.ts';

export interface FencesRead {
  /** The highest epoch of each scope: one entry for each volume. */
  readonly fences: ReadonlyMap<string, number>;
  readonly responded: ReadonlySet<number>;
  /** The error of a source that could not be read. */
  readonly failure: unknown;
}

const readsMax = 16;
const raisesMax = 128;

/** Fails unless every device of `from` responds. */
export async function copyFences(from: readonly DeviceClient[], to: DeviceClient): Promise<void> {
  const { fences, responded, failure } = await readFences(from);
  if (responded.size < from.length) throw failure;
  await raiseFences(fences, [to]);
}

export async function readFences(from: readonly DeviceClient[]): Promise<FencesRead> {
  const fences = new Map<string, number>();
  const responded = new Set<number>();
  let failure: unknown;
  const read = async (peer: DeviceClient) => {
    try {
      for await (const { scope, epoch } of fencesOf(peer))
        fences.set(scope, Math.max(epoch, fences.get(scope) ?? 0));
      responded.add(peer.device);
    } catch (error) {
      if (!isFailure(error)) throw error;
      failure = error;
    }
  };
  await inWindow(copySlots(readsMax), async (window) => {
    for (const peer of from) await window.run(() => read(peer));
  });
  return { fences, responded, failure };
}

export function raiseFences(
  fences: FencesRead['fences'],
  to: readonly DeviceClient[],
): Promise<void> {
  let hasFailed = false;
  const raise = async (peer: DeviceClient, fence: Fence) => {
    try {
      await peer.call((service) => service.raiseFence(fence));
    } catch (error) {
      hasFailed = true;
      throw error;
    }
  };
  return inWindow(copySlots(raisesMax), async (window) => {
    for (const [scope, epoch] of fences)
      for (const peer of to) {
        if (hasFailed) return;
        await window.run(() => raise(peer, { scope, epoch }));
      }
  });
}

function fencesOf(peer: DeviceClient): AsyncGenerator<Fence, void> {
  return paged<Fence>(async (last) => {
    const after = last === undefined ? {} : { after: last.scope };
    const reply = await peer.survey({ what: 'fences', limit: deviceScanEntriesMax, ...after });
    return { items: reply.fences, more: reply.fences.length === deviceScanEntriesMax };
  });
}
