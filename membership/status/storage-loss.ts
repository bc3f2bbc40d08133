/** The consequences for stored data of losing a device, a machine, a zone or a region. Pure. */

import type { Code } from '#quorum';
import { type RingView, redundantDomainsMin } from '#ring';
import { advice } from '../advice/advice.ts';
import { type FailureDomain, placeInRing } from '../ring/failure-domains.ts';
import { type CodeEffect, exposureOf } from '../ring/ring-exposure.ts';
import type { Consequence } from './machine-types.ts';

export interface StorageState {
  readonly view: RingView;
  readonly replicas: number;
  /** Devices that are down or being refilled. */
  readonly unusable: ReadonlySet<number>;
  /** The erasure codes of stored blobs and usable storage policies. */
  readonly codes: readonly Code[];
}

export interface Loss {
  readonly of: FailureDomain;
  readonly devices: ReadonlySet<number>;
}

const storageSubject = 'storage';
const recoverRemedy = 'bring back the machines and devices that are down';

/** A cache for each ring's latest state. The dashboard polls every machine each second. */
const known = new WeakMap<RingView, { state: string; losses: Map<string, Consequence[]> }>();

export function storageConsequences(state: StorageState, loss: Loss): readonly Consequence[] {
  const stateKey = JSON.stringify([state.replicas, [...state.unusable], state.codes]);
  const before = known.get(state.view);
  const now = before?.state === stateKey ? before : { state: stateKey, losses: new Map() };
  known.set(state.view, now);
  const lossKey = `${loss.of} ${[...loss.devices]}`;
  return now.losses.getOrInsertComputed(lossKey, () => consequencesOf(state, loss));
}

function consequencesOf(state: StorageState, loss: Loss): Consequence[] {
  const { view } = state;
  const lost = loss.devices;
  if (lost.size === 0) return [];
  if (view.devices.every((device) => device === undefined || lost.has(device.id))) {
    const text = `all replicas are ${loss.of === 'disk' ? 'on' : 'in'} this ${loss.of}, so only backups would remain`;
    return [{ subject: storageSubject, severity: 'data-loss', text, ...remedyFor(state, loss) }];
  }
  const missing = new Set([...lost, ...state.unusable]);
  const coded = state.codes.flatMap((code) => {
    const effect = exposureOf(view).effectOn(code, { lost, missing });
    return effect === undefined ? [] : [ofCode(code, effect, loss)];
  });
  return [...ofReplicas(state, loss, missing), ...coded].map((one) => ({
    subject: storageSubject,
    ...one,
  }));
}

type Effect = Omit<Consequence, 'subject'>;

function ofReplicas(state: StorageState, loss: Loss, missing: ReadonlySet<number>): Effect[] {
  const exposure = exposureOf(state.view);
  const affected = exposure.withReplicaOn(loss.devices);
  const stopped = exposure.withoutQuorum(missing);
  if (affected === 0) return [];
  if (stopped === 0)
    return [
      {
        severity: 'degraded',
        text: `${affected} partitions would lack a replica and stay available`,
      },
    ];
  const text = `${stopped} partitions would have no majority without it`;
  const advice =
    exposure.withoutQuorum(loss.devices) > 0 ? remedyFor(state, loss) : { remedy: recoverRemedy };
  if (exposure.withMajorityOn(loss.devices) === 0) return [{ severity: 'outage', text, ...advice }];
  return [
    { severity: 'data-loss', text: `${text}, and acknowledged writes could be lost`, ...advice },
  ];
}

function remedyFor({ view, replicas }: StorageState, { of }: Loss): Partial<Effect> {
  if (of === 'disk') return { remedy: advice('add-disk', { there: '' }) };
  const domains = view.devices.flatMap((one) => (one?.weight ? placeInRing(one)[of] : []));
  if (new Set(domains).size < redundantDomainsMin)
    return { remedy: `store data in three ${of}s: docs/operator/machines.md` };
  if (replicas < redundantDomainsMin)
    return { remedy: advice('set-replicas', { replicas: redundantDomainsMin }) };
  return { remedy: `to disperse the replicas, ${advice('rebalance', {})}`, needsRebalance: true };
}

function ofCode({ k, m }: Code, effect: CodeEffect, { of }: Loss): Effect {
  const objects = `objects with the erasure code ${k}+${m}`;
  const needed = Math.max(redundantDomainsMin, Math.ceil((k + m) / m));
  const domains =
    of === 'device' || of === 'disk'
      ? `${k + m} ${of}s`
      : `${needed} ${of}s with ${m} devices each`;
  const remedy = `${k}+${m} needs ${domains}: add some, or use another code`;
  switch (effect) {
    case 'lost':
      return {
        severity: 'data-loss',
        text: `${objects} would lose more than ${m} fragments`,
        remedy,
      };
    case 'unreadable':
      return { severity: 'outage', text: `${objects} would be unreadable`, remedy: recoverRemedy };
    case 'unwritable':
      return { severity: 'outage', text: `new ${objects} would be refused`, remedy };
    case 'replicated':
      return { severity: 'degraded', text: `new ${objects} would be stored as replicas` };
  }
}
