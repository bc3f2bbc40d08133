/**
 * The gateway's iSCSI exports. Nothing is loaded or started before the first export, except that a
 * member's portal always listens: the export may have been made at another member.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  type Clock,
  Gate,
  ifThere,
  isFailure,
  type Logger,
  type Net,
  repeat,
  systemDisk,
  Undo,
} from '#common';
import { onceSuccessful } from '#common/work/once-successful';
import type { Tables } from '#quorum';
import type { NbdServer } from '../nbd/server.ts';
import { isBusyOrUnreachable } from '../volumes/open-volumes.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { SessionFence } from './session-fence.ts';
import { TargetRows } from './target-rows.ts';
import type { IscsiTargets } from './targets.ts';
import type { Portal } from './tgt.ts';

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
  readonly portal: Portal;
  readonly tables: Tables;
  readonly volumes: Pick<
    VolumesOfGateway,
    'credentials' | 'get' | 'onDetach' | 'holding' | 'giveBack' | 'options'
  >;
  isMember(): boolean;
  readonly clock: Clock;
  readonly net: Net;
  readonly log: Logger;
}

/** How soon a member installs and starts tgt after the cluster's first export. */
const standbyMs = 30_000;

export class Iscsi {
  private readonly parts: IscsiParts;
  private readonly rows: TargetRows;
  private readonly fence: SessionFence;
  private readonly reads = new Gate({ name: 'iSCSI targets', inFlightMax: 1, waitingMax: 256 });
  private readonly polling = new Undo();
  private targets: Promise<IscsiTargets> | undefined;
  private closePortal: (() => void) | undefined;
  private hasRead = false;
  private isClosed = false;

  constructor(parts: IscsiParts) {
    this.parts = parts;
    this.fence = new SessionFence(parts.clock);
    this.rows = new TargetRows(parts.tables, parts.volumes);
    const work = { name: 'iSCSI targets', everyMs: standbyMs, run: () => this.poll() };
    repeat({ ...work, clock: parts.clock, log: parts.log }, this.polling);
  }

  /** Makes the attachment a target of every gateway, until it is deleted. Idempotent. */
  async ensure(volume: string, attachment: string): Promise<IscsiTarget> {
    return await (await this.load()).ensure(`${volume}.${attachment}`);
  }

  async attachmentsOf(volume: string): Promise<string[]> {
    const own = (await this.rows.list()).filter((key) => key.startsWith(`${volume}.`));
    const targets = await Promise.all(own.map((key) => this.rows.find(key)));
    return targets.flatMap((target) => target?.key.slice(volume.length + 1) ?? []);
  }

  /** The next poll serves them, so a machine that lacks tgt still gets its volumes back. */
  async restore(volume: string, attachments: readonly string[]): Promise<void> {
    for (const id of attachments) await this.rows.adopt(`${volume}.${id}`);
    await this.reads.within(async () => {
      this.hasRead = false;
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.closePortal?.();
    await (await this.targets)?.close();
    await this.polling.run();
  }

  private async poll(): Promise<void> {
    if (!this.parts.isMember()) return this.hasRead ? undefined : await this.read();
    // Neither matters without targets. With them, each target reports it.
    const postpone = (error: unknown) => {
      if (!isBusyOrUnreachable(error) && !isFailure(error, 'conflict')) throw error;
      this.parts.log.debug({ err: error }, 'could not prepare for iSCSI logins; retrying');
    };
    await this.listen().catch(postpone);
    await this.read().catch(postpone);
  }

  private read(): Promise<void> {
    return this.reads.within(async () => {
      const { folder } = this.parts;
      for (const key of ifThere(() => fs.readdirSync(folder)) ?? []) {
        await this.rows.adopt(key);
        await systemDisk.remove(join(folder, key));
      }
      const keys = await this.rows.list();
      if (keys.length > 0 && !this.isClosed) await (await this.load()).include(keys);
      this.hasRead = true;
    });
  }

  private async prepare(iqn: string | undefined): Promise<Portal | undefined> {
    if (iqn === undefined || (await this.targets)?.has(iqn) !== true) await this.read();
    return await (await this.targets)?.prepare(iqn);
  }

  private readonly listen = onceSuccessful(async () => {
    const { openPortal } = await import('./portal.ts');
    const { portal, log, net } = this.parts;
    const prepare = (iqn: string | undefined) => this.prepare(iqn);
    this.closePortal = await openPortal({
      portal,
      log,
      prepare,
      fence: this.fence,
      net,
    });
    if (this.isClosed) this.closePortal();
  });

  private load(): Promise<IscsiTargets> {
    const { parts, rows, fence, listen } = this;
    this.targets ??= import('./targets.ts').then(
      ({ IscsiTargets }) => new IscsiTargets({ ...parts, rows, fence, listen }),
    );
    return this.targets;
  }
}
