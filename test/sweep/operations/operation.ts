/** A writing operation, which can be aimed at any kind of the fixture. */
import type { Cloud, ObjectCloud } from '../fixture/cloud.ts';
import type { Subject } from '../fixture/kinds.ts';
import type { JobName } from '../machine/jobs.ts';

export interface Operation<Needs extends ObjectCloud = Cloud> {
  /**
   * `object`, `volume`: each kind that has one. `bucket`: also the buckets that the cloud made for
   * itself. A list names the kinds, for an operation that stored data cannot affect.
   */
  readonly on: 'object' | 'volume' | 'bucket' | readonly string[];
  /**
   * The units of the subject's kind that it may change, by their type and the end of their name,
   * such as `object source`. A type alone means all of them.
   */
  readonly changes: readonly string[];
  /** Runs without faults. The result is plain data, which is passed to `act`. */
  prepare?(cloud: Needs, at: Subject): Promise<unknown>;
  /** Rejects unless the cloud reports success. It is repeated after a failure. */
  act(cloud: Needs, at: Subject, made: string): Promise<unknown>;
  /** Reads what it changes, if a view does not show that. */
  shows?(cloud: Needs, at: Subject): Promise<unknown>;
  /** The job that completes it. Its calls are failed too. */
  readonly job?: JobName;
  /** It must be refused, whichever call fails. */
  readonly isRefused?: boolean;
  /** Why a failure may leave its target half done. Only the retry is judged then. */
  readonly isPiecewise?: string;
  /** Its caller repeats it until it succeeds, so space must be freed only then. */
  readonly isResumed?: boolean;
  /** It calls the gateway, whose own calls have their own sweep. Only `--thorough` fails those. */
  readonly isLayered?: boolean;
}

/** The entry of a route, call or job: its operations by variant, or the reason why it has none. */
export type Entry<Needs extends ObjectCloud = Cloud> =
  | Operation<Needs>
  | { readonly variants: Readonly<Record<string, Operation<Needs>>> }
  | { readonly exempt: string };

export const ofRegions = { exempt: 'It needs a second region, and a run has one machine.' };
export const readsOnly = { exempt: 'It only reads.' } as const;

/** The operations of a table, each named by its entry and its variant. */
export function operationsOf<Needs extends ObjectCloud>(
  table: Readonly<Record<string, Entry<Needs>>>,
): [name: string, operation: Operation<Needs>][] {
  return Object.entries(table).flatMap(([name, entry]): [string, Operation<Needs>][] => {
    if ('exempt' in entry) return [];
    if ('act' in entry) return [[name, entry]];
    return Object.entries(entry.variants).map(([variant, one]) => [`${name} ${variant}`, one]);
  });
}
