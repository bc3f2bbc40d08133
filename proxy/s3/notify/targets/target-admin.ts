/** Adds, changes, tests and removes targets, for the commands and for MinIO's admin API. */

import { isDeepStrictEqual } from 'node:util';
import { type Clock, Failure, isFailure } from '#common';
import { clientTrust } from '#common/http/outgoing';
import { badInput } from '#common/input/bad-input';
import { type OutgoingGate, passGate } from '#common/outgoing-gate';
import { openTransport } from '../transports/open-transport.ts';
import type { Transport } from '../transports/transport.ts';
import { kindOf, type TargetKind } from './address.ts';
import {
  changed,
  checkTargetName,
  type EventFormat,
  secretNames,
  shownUrl,
  type TargetChange,
  type TargetDefinition,
} from './definition.ts';
import { unknownTarget } from './target.ts';
import type { KnownTarget, TargetStore } from './target-store.ts';

/** A target as it is shown, without its secrets. */
export interface TargetView {
  readonly name: string;
  readonly kind: TargetKind;
  /** `***` stands for what may be a secret. */
  readonly url: string;
  readonly format: EventFormat;
  readonly projects: readonly string[];
  readonly timeout_ms: number;
  readonly audit: boolean;
  /** The names of the secrets that the target has. */
  readonly secrets: readonly string[];
  /** The target is removed when `s3.notificationTargets` no longer has it. */
  readonly follows_setting: boolean;
}

export interface TargetComparison {
  /** The names of the fields that would change. */
  readonly changed: readonly string[];
  /** Why the receiver could not be reached after the change. */
  readonly problem?: string | undefined;
}

export interface SetOptions {
  /** What the target must be. By default it is created or changed. */
  readonly expects?: 'new' | 'present' | undefined;
  /** Refuses a receiver that cannot be reached. */
  readonly checks?: boolean | undefined;
}

export interface TargetAdminParts {
  readonly store: TargetStore;
  readonly clock: Clock;
  readonly outgoing?: OutgoingGate | undefined;
  /** False while a machine may run a release that knows only the setting. */
  readonly allReadStoredTargets?: (() => boolean) | undefined;
}

const targetsMax = 100;

export class TargetAdmin {
  private readonly parts: TargetAdminParts;

  constructor(parts: TargetAdminParts) {
    this.parts = parts;
  }

  /** The definitions, with their secrets. */
  definitions(): Promise<ReadonlyMap<string, KnownTarget>> {
    return this.parts.store.list();
  }

  async list(): Promise<TargetView[]> {
    return [...(await this.definitions())].map(([name, target]) => viewOf(name, target));
  }

  async compare(name: string, change: TargetChange): Promise<TargetComparison> {
    const present = (await this.definitions()).get(name)?.definition;
    const next = this.apply(name, present, change);
    const fields = [
      'url',
      'format',
      'projects',
      'timeoutMs',
      'auditSinceUs',
      ...secretNames,
    ] as const;
    const differing = fields.filter((one) => !isDeepStrictEqual(present?.[one], next[one]));
    if (!hasNewRoute(present, next)) return { changed: differing };
    try {
      await this.use(name, next, (transport) => transport.check());
      return { changed: differing };
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      return { changed: differing, problem: error.sentence };
    }
  }

  async set(name: string, change: TargetChange, options: SetOptions = {}): Promise<TargetView> {
    this.refuseDuringUpgrade();
    const all = await this.definitions();
    const before = all.get(name)?.definition;
    if (before === undefined && options.expects === 'present') throw unknownTarget(name);
    if (before !== undefined && options.expects === 'new') {
      const message = `The target ${name} exists. Change it with \`pileus target set\`, or choose another name`;
      throw new Failure('conflict', 'target-exists', message);
    }
    if (before === undefined && all.size >= targetsMax) {
      const message = `The cloud has ${targetsMax} targets, which is the limit. Remove one with \`pileus target remove\``;
      throw new Failure('conflict', 'too-many-targets', message);
    }
    let definition = this.apply(name, before, change);
    if (options.checks === true && hasNewRoute(before, definition))
      await this.use(name, definition, (transport) => transport.check());
    await this.parts.store.update(name, (present) => {
      definition = this.apply(name, present, change);
      return definition;
    });
    return viewOf(name, { definition });
  }

  async remove(name: string): Promise<void> {
    this.refuseDuringUpgrade();
    await this.get(name);
    await this.parts.store.update(name, () => undefined);
  }

  /** Sends Amazon's test message, and resolves when the receiver has confirmed it. */
  async test(name: string): Promise<void> {
    const Time = new Date(this.parts.clock.nowUs() / 1000).toISOString();
    const document = JSON.stringify({ Service: 'Amazon S3', Event: 's3:TestEvent', Time });
    await this.use(name, await this.get(name), (transport) => transport.send(document));
  }

  private async get(name: string): Promise<TargetDefinition> {
    const target = (await this.definitions()).get(name);
    if (target === undefined) throw unknownTarget(name);
    return target.definition;
  }

  private apply(name: string, present: TargetDefinition | undefined, change: TargetChange) {
    try {
      if (present === undefined) checkTargetName(name);
      const next = changed(present, change, this.parts.clock.nowUs());
      checkCertificates(next);
      return next;
    } catch (cause) {
      if (!isFailure(cause, 'invalid')) throw cause;
      const message = `The target ${name} is invalid: ${cause.message}`;
      throw new Failure('invalid', 'bad-target', message, { cause });
    }
  }

  private async use(
    name: string,
    definition: TargetDefinition,
    work: (transport: Transport) => Promise<void>,
  ): Promise<void> {
    passGate(this.parts.outgoing, 'send notifications');
    const transport = openTransport(definition, this.parts.clock);
    try {
      await work(transport);
    } catch (cause) {
      if (!isFailure(cause)) throw cause;
      const message = `The target ${name} at ${shownUrl(definition)} failed: ${cause.message.replace(/\.$/, '')}. Check the receiver, the URL and the credentials`;
      throw new Failure('conflict', 'target-failed', message);
    } finally {
      await transport.close();
    }
  }

  private refuseDuringUpgrade(): void {
    if (this.parts.allReadStoredTargets?.() !== false) return;
    const message =
      'A machine may still run release 0.7, which would lose the events of a stored target. Try again ten seconds after the last machine was upgraded';
    throw new Failure('conflict', 'upgrade-unfinished', message);
  }
}

const hasNewRoute = (present: TargetDefinition | undefined, next: TargetDefinition): boolean =>
  (['url', ...secretNames] as const).some((field) => present?.[field] !== next[field]);

function checkCertificates(definition: TargetDefinition): void {
  if (definition.ca?.includes('CERTIFICATE-----') === false)
    throw badInput('its CA file holds no certificate. Give a file in the PEM format');
  try {
    if (definition.cert !== undefined) clientTrust(definition);
  } catch {
    // OpenSSL's message names only its own routines.
    throw badInput('its certificate and key must be a matching pair in PEM, without a passphrase');
  }
}

function viewOf(name: string, { definition, followsSetting }: KnownTarget): TargetView {
  const { url, format, projects, timeoutMs, auditSinceUs } = definition;
  return {
    name,
    kind: kindOf(url),
    url: shownUrl(definition),
    format,
    projects,
    timeout_ms: timeoutMs,
    audit: auditSinceUs !== undefined,
    secrets: secretNames.filter((secret) => definition[secret] !== undefined),
    follows_setting: followsSetting === true,
  };
}
