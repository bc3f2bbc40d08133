/**
 * The targets as one worker knows them. The worker reads them when it first needs them, when a
 * change is announced, and again when its copy is old, in case it has missed an announcement.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Clock, Logger } from '#common';
import type { ObjectService } from '#objects';
import { openTransport } from '../transports/open-transport.ts';
import type { TargetDefinition } from './definition.ts';
import type { Target, TargetDirectory, Targets } from './target.ts';
import type { TargetStore } from './target-store.ts';

export interface LiveParts {
  readonly store: Pick<TargetStore, 'list' | 'copySetting'>;
  readonly objects: Pick<ObjectService, 'invalidations'>;
  readonly clock: Clock;
  readonly log: Logger;
  /** After this time, the next use starts a read. */
  readonly refreshMs?: number;
}

interface OpenTarget extends Target {
  readonly definition: TargetDefinition;
}

const refreshMsDefault = 5_000;

export class LiveTargets implements TargetDirectory {
  private readonly parts: LiveParts;
  private readonly listeners: (() => void)[] = [];
  private targets: ReadonlyMap<string, OpenTarget> = new Map();
  /** The number of announcements, and the number before the last successful read began. */
  private announced = 1;
  private known = 0;
  private readMs = 0;
  private lastRead: Promise<unknown> = Promise.resolve();
  private nextRead: Promise<Targets> | undefined;
  private refresh: Promise<unknown> | undefined;
  private isSettingCopied = false;

  constructor(parts: LiveParts) {
    this.parts = parts;
    parts.objects.invalidations.follow(({ isTargets }) => {
      if (isTargets !== true) return;
      this.announced += 1;
      for (const listener of this.listeners) listener();
    });
  }

  async recent(): Promise<ReadonlyMap<string, OpenTarget>> {
    const { clock, log, refreshMs = refreshMsDefault } = this.parts;
    const ageMs = clock.monotonicMs() - this.readMs;
    if (this.known < this.announced) await this.fresh();
    else if (ageMs > refreshMs) {
      this.refresh ??= this.fresh()
        .catch((err: unknown) => {
          log.debug({ err }, 'the known targets stay in use');
          this.readMs = clock.monotonicMs();
        })
        .finally(() => {
          this.refresh = undefined;
        });
      // Under steady use the copy never gets this old, so requests do not wait.
      if (ageMs > 2 * refreshMs) await this.refresh;
    }
    return this.targets;
  }

  /** Callers that wait share one read. */
  fresh(): Promise<Targets> {
    if (this.nextRead !== undefined) return this.nextRead;
    const next = this.lastRead.then(() => {
      this.nextRead = undefined;
      return this.read();
    });
    this.nextRead = next;
    // The callers of this read get the failure.
    this.lastRead = next.catch(() => undefined);
    return next;
  }

  async maintain(): Promise<void> {
    if (!this.isSettingCopied) await this.parts.store.copySetting();
    this.isSettingCopied = true;
  }

  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  async close(): Promise<void> {
    await Promise.all([...this.targets.values()].map((target) => target.close()));
  }

  private async read(): Promise<Targets> {
    const { store, clock } = this.parts;
    const [announced, startedMs] = [this.announced, clock.monotonicMs()];
    const stored = await store.list();
    const [former, targets] = [this.targets, new Map<string, OpenTarget>()];
    for (const [name, { definition }] of stored) {
      const { format, projects } = definition;
      const open = former.get(name);
      if (open && isDeepStrictEqual(open.definition, definition)) targets.set(name, open);
      else {
        const { send, close } = openTransport(definition, clock);
        targets.set(name, { name, format, projects, definition, send, close });
      }
    }
    [this.targets, this.known, this.readMs] = [targets, announced, startedMs];
    // The former targets' deliveries in progress fail, and are retried with the new definition.
    for (const [name, open] of former) if (targets.get(name) !== open) void open.close();
    return targets;
  }
}
