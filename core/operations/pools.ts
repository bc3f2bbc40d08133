/** Decides which due operations get the free slots of this process. */
import { isWithinShare } from '#common';
import type { OperationSettings } from './settings.ts';

/** `calls` and `imports` wait for external hosts, so they have their own slots. */
export type PoolName = 'general' | 'calls' | 'imports';

export function limitsOf(settings: OperationSettings, pool: PoolName) {
  if (pool === 'calls')
    return { placesMax: settings.callsInFlightMax, activeMax: settings.callsActiveMax };
  const placesMax = pool === 'imports' ? settings.importsInFlightMax : settings.inFlightMax;
  return { placesMax, activeMax: settings.activeMax };
}

/** The operations of one workflow in one project. Operations without a project are one tenant. */
export interface Group {
  readonly projectId: string | null;
  readonly workflow: string;
}

export interface CountedGroup extends Group {
  readonly count: number;
}

export interface Holder extends Group {
  /** The operation's step is waiting for another operation, which may need this slot. */
  readonly isParked: boolean;
}

export interface PoolState {
  readonly placesMax: number;
  readonly holders: readonly Holder[];
  readonly due: readonly CountedGroup[];
  /** For each project, a sequence number of when it last got a slot. */
  readonly servedAt: ReadonlyMap<string | null, number>;
}

interface Candidate extends Group {
  wanted: number;
  granted: number;
  /** Operations of the group in this process, parked or not. */
  present: number;
}

/**
 * How many operations of each group to start. A slot goes to the project that holds the fewest,
 * then to the least recently served, and within that project to the workflow that holds the fewest.
 *
 * A parked operation holds no slot, but a group never exceeds `placesMax` operations in all.
 * Otherwise the slots that parked operations free would all go to more of their kind.
 */
export function planStarts({ placesMax, holders, due, servedAt }: PoolState): CountedGroup[] {
  const held = new Map<string | null, number>();
  const heldBy = ({ projectId }: Group) => held.get(projectId) ?? 0;
  const working = holders.filter(({ isParked }) => !isParked);
  for (const holder of working) held.set(holder.projectId, heldBy(holder) + 1);
  const present = Map.groupBy(holders, keyOf);
  const candidates = due.map(
    (group): Candidate => ({
      projectId: group.projectId,
      workflow: group.workflow,
      wanted: group.count,
      granted: 0,
      present: present.get(keyOf(group))?.length ?? 0,
    }),
  );
  const servedOf = ({ projectId }: Group) => servedAt.get(projectId) ?? 0;
  const compare = (a: Candidate, b: Candidate) =>
    heldBy(a) - heldBy(b) || servedOf(a) - servedOf(b) || a.present - b.present;
  for (let inUse = working.length; ; inUse++) {
    let next: Candidate | undefined;
    for (const one of candidates) {
      if (one.granted === one.wanted || one.present >= placesMax) continue;
      if (next === undefined || compare(one, next) < 0) next = one;
    }
    if (next === undefined || !isWithinShare({ slotsMax: placesMax, inUse, held: heldBy(next) }))
      break;
    next.granted++;
    next.present++;
    held.set(next.projectId, heldBy(next) + 1);
  }
  return candidates
    .filter(({ granted }) => granted > 0)
    .map(({ projectId, workflow, granted }) => ({ projectId, workflow, count: granted }));
}

const keyOf = ({ projectId, workflow }: Group): string => `${workflow} ${projectId ?? ''}`;
