/** The context shared by the lifecycle phases. */
import type { Clock, Gate, Logger, WorkObservers } from '#common';
import type { ObjectService, Skipped } from '#objects';
import type { RequestRecorder } from '../../request-log/recorder.ts';
import type { Notifier } from '../notify/notifier.ts';
import type { S3Settings } from '../settings.ts';

export interface LifecycleParts {
  readonly objects: ObjectService;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly notifier: Notifier;
  readonly requests?: Pick<RequestRecorder, 'addExpiry'> | undefined;
  readonly settings: Pick<S3Settings, 'lifecycleDayS' | 'lifecycleRestS' | 'storageClasses'>;
}

export interface LifecycleContext extends LifecycleParts {
  readonly skipped: Skipped;
  /** Transitions copy bodies, so fewer run at once than deletions. */
  readonly transitions: Gate;
  /** On the monotonic clock. Until then, the links to other regions may still be connecting. */
  readonly startingUntilMs: number;
}

export const pageMax = 1_000;
/** Keys that are acted on at once. Their writes share the devices' syncs. */
export const inFlightMax = 128;

export function dayMsOf({ settings }: LifecycleContext): number {
  return settings.lifecycleDayS * 1000;
}

export function hasPassed({ clock }: LifecycleContext, atMs: number): boolean {
  return atMs * 1000 <= clock.earliestUs();
}
