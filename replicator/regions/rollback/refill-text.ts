/** Says which region of a pair is being refilled, and what the refill waits for. */
import { isoSeconds } from '#common';
import type { Region } from '../region-interfaces.ts';
import type { Witness } from './witness.ts';

/** Each of two running copies of a region makes the other look rolled back, every few seconds. */
const cloneRollbacks = 3;
const cloneUs = 120e6;

/** Undefined if neither region is being refilled. */
export function describeRefill(
  witness: Witness,
  self: string,
  region: Pick<Region, 'id' | 'name'>,
): string | undefined {
  const { stage, peer, refilled, error } = witness.pairWith(region);
  if (stage === 'done' && !peer.isRefilling) return undefined;
  const [name, times] =
    stage === 'done' ? [region.name, peer.rollbacksAtUs] : [self, witness.record.rollbacksAtUs];
  const lastUs = times.at(-1) ?? 0;
  if (lastUs - (times.at(-cloneRollbacks) ?? Number.NEGATIVE_INFINITY) < cloneUs)
    return `region ${name} was rolled back repeatedly, last at ${isoSeconds(lastUs)}. If two copies of it are running, stop one`;
  const found = `region ${name} was rolled back to an earlier state, as noticed at ${isoSeconds(lastUs)}`;
  if (error !== '') return `${found}. The refill failed and is being repeated: ${error}`;
  const awaited = witness.awaited.map((one) => one.name).join(', ');
  if (awaited !== '') return `${found}, and waits to be refilled by ${awaited}`;
  if (stage !== 'done') return `${found}, and is comparing its data with ${region.name}`;
  return refilled === peer.epoch
    ? `${found}, and has not finished its refill. See pileus region status in ${name}`
    : `${found}, and is being refilled from here`;
}
