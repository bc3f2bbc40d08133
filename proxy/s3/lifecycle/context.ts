/** What the lifecycle's phases share. */
import type { Clock, Logger } from '#common';
import type { ObjectService } from '#objects';
import type { Notifier } from '../notify/notifier.ts';
import type { S3Settings } from '../settings.ts';

export interface LifecycleParts {
  readonly objects: ObjectService;
  readonly clock: Clock;
  readonly log: Logger;
  readonly notifier: Notifier;
  readonly settings: Pick<S3Settings, 'lifecycleDayS' | 'lifecycleRestS' | 'storageClasses'>;
}

export interface LifecycleContext extends LifecycleParts {
  /** The round goes on without this object or bucket, and is reported as failing. */
  readonly skipped: (what: string, error: unknown) => void;
}

export const pageMax = 1_000;

export function dayMsOf({ settings }: LifecycleContext): number {
  return settings.lifecycleDayS * 1000;
}

export function nowMsOf({ clock }: LifecycleContext): number {
  return clock.nowUs() / 1000;
}
