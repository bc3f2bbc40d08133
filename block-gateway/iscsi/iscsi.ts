/**
 * The gateway's iSCSI exports. Nothing is loaded or started before the first export, except that a
 * member's portal always listens: the export may have been made at another member.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  type Clock,
  Failure,
  Gate,
  ifThere,
  isFailure,
  KeyedLocks,
  type Logger,
  type Net,
  type Random,
  repeat,
  systemDisk,
  type WorkObservers,
} from '#common';
import { onceSuccessful } from '#common/work/once-successful';
import type { Tables } from '#quorum';
import type { NbdServer } from '../nbd/server.ts';
import { isBusyOrUnreachable } from '../volumes/open-volumes.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import type { Portal } from './portal.ts';
import { lun } from './scsi/command.ts';
import { namesOf, TargetRows, type TargetSource } from './target-rows.ts';

export interface IscsiTarget {
  readonly port: number;
  readonly iqn: string;
  readonly lun: number;
  readonly username: string;
  readonly password: string;
}

export interface IscsiParts extends Pick<NbdServer, 'accept'> {
  /** Release 0.3 kept an empty file named `VOLUME.ATTACHMENT` here for each target. */
  readonly folder: string;
  readonly portal: { readonly host: string; readonly port: number };
  readonly tables: Tables;
  readonly volumes: Pick<VolumesOfGateway, 'credentials' | 'get'>;
  isMember(): boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Net;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

/** How soon the sessions of an extended volume learn its size. */
const pollMs = 10_000;
const targetsMax = 256;

export class Iscsi {
  private readonly parts: IscsiParts;
  private readonly rows: TargetRows;
  /** Limits the reads that initiators cause before they have authenticated. */
  private readonly lookups = new Gate({ name: 'iSCSI logins', inFlightMax: 4, waitingMax: 256 });
  private readonly locks = new KeyedLocks();
  private readonly polling = new AsyncDisposableStack();
  private portal: Portal | undefined;
  /** Shared by the discovery sessions that wait for it. */
  private listing: Promise<string[]> | undefined;
  private hasRead = false;
  private hasTargets = false;
  private isClosed = false;

  constructor(parts: IscsiParts) {
    this.parts = parts;
    this.rows = new TargetRows(parts.tables, parts.volumes);
    const work = { name: 'iSCSI targets', everyMs: pollMs, run: () => this.poll() };
    repeat(
      { ...work, clock: parts.clock, log: parts.log, observers: parts.observers },
      this.polling,
    );
  }

  /** Makes the attachment a target of every gateway, until it is deleted. Idempotent. */
  async ensure(volume: string, attachment: string): Promise<IscsiTarget> {
    const source = await this.rows.describe(`${volume}.${attachment}`);
    await this.listen();
    if (!(await this.rows.has(source))) await this.locks.within('', () => this.create(source));
    const { key, password } = source;
    return { ...namesOf(key), port: this.parts.portal.port, lun, password };
  }

  async attachmentsOf(volume: string): Promise<string[]> {
    const own = await this.present((key) => key.startsWith(`${volume}.`));
    return own.map(({ key }) => key.slice(volume.length + 1));
  }

  /** The next poll opens the portal, so that a port in use does not fail the restore. */
  async restore(volume: string, attachments: readonly string[]): Promise<void> {
    for (const id of attachments) await this.rows.adopt(`${volume}.${id}`);
    this.hasTargets ||= attachments.length > 0;
  }

  /** Call this just before the NBD server's `close`, which ends the targets' channels. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.portal?.close();
    await this.polling.disposeAsync();
  }

  private async create(source: TargetSource): Promise<void> {
    const isOther = (key: string) => key !== source.key;
    const mayBeFull = (await this.rows.list()).length >= targetsMax;
    if (mayBeFull && (await this.present(isOther)).length >= targetsMax) {
      const message = `The cloud already has ${targetsMax} iSCSI targets. Detach one, or use NBD`;
      throw new Failure('conflict', 'too-many-targets', message);
    }
    await this.rows.add(source);
  }

  /** The selected targets whose attachments exist. The rows of the other targets are deleted. */
  private async present(select: (key: string) => boolean): Promise<TargetSource[]> {
    const sources: (TargetSource | undefined)[] = [];
    for (const key of (await this.rows.list()).filter(select))
      sources.push(await this.rows.find(key));
    return sources.filter((source) => source !== undefined);
  }

  private async poll(): Promise<void> {
    // Neither matters without targets.
    const postpone = (error: unknown) => {
      if (this.hasTargets || !(isBusyOrUnreachable(error) || isFailure(error, 'conflict')))
        throw error;
      this.parts.log.debug({ err: error }, 'could not prepare for iSCSI logins; retrying');
    };
    // A member's portal does not wait for the rows, which may be unreachable at its start.
    if (this.parts.isMember()) await this.listen().catch(postpone);
    if (!this.hasRead) await this.read().catch(postpone);
    if (this.hasTargets) await this.listen();
    for (const key of this.portal?.targets.keys ?? [])
      this.portal?.targets.follow(key, await this.rows.find(key));
  }

  private async read(): Promise<void> {
    const { folder } = this.parts;
    for (const key of ifThere(() => fs.readdirSync(folder)) ?? []) {
      await this.rows.adopt(key);
      await systemDisk.remove(join(folder, key));
    }
    if ((await this.rows.list()).length > 0) this.hasTargets = true;
    this.hasRead = true;
  }

  private async find(iqn: string): Promise<TargetSource | undefined> {
    const isNamed = (key: string) => namesOf(key).iqn === iqn;
    const [source] = await this.lookups.within(() => this.present(isNamed));
    return source;
  }

  private list(): Promise<string[]> {
    this.listing ??= this.present(() => true)
      .then((sources) => sources.map(({ key }) => namesOf(key).iqn))
      .finally(() => (this.listing = undefined));
    return this.listing;
  }

  private readonly listen = onceSuccessful(async () => {
    const { Portal } = await import('./portal.ts');
    const lookups = { find: (iqn: string) => this.find(iqn), list: () => this.list() };
    const portal = new Portal({ ...this.parts, ...lookups });
    await portal.listen(this.parts.portal);
    this.portal = portal;
    if (this.isClosed) portal.close();
  });
}
