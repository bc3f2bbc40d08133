/**
 * The iSCSI targets of this machine, one for each exported attachment: initiator → portal → tgtd →
 * `NbdFile` → the gateway. The gateway treats them as remote clients, so every acknowledged write
 * is durable, and deleting the attachment fences its initiators.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import {
  Failure,
  ifThere,
  isFailure,
  KeyedLocks,
  listenPrivately,
  reportFailure,
  reportSuccess,
  systemClock,
  systemDisk,
  systemNet,
  type Timer,
} from '#common';
import { type NbdExport, NbdFile } from '#common/system/nbd-file';
import { ensureFeature } from '#common/system/packages';
import { runTool } from '#common/system/tools';
import type { IscsiParts, IscsiTarget } from './iscsi.ts';
import { openPortal } from './portal.ts';
import { lun, type TargetName, Tgt } from './tgt.ts';

interface Target {
  /** `VOLUME.ATTACHMENT`, the name of its marker file. */
  readonly key: string;
  readonly name: TargetName;
  readonly file: NbdFile;
  /** The file's only connection to the gateway. */
  socket?: Socket;
  /** The credentials and size that tgtd is configured with. */
  served: string | undefined;
  dueMs: number;
  isChecking: boolean;
}

const targetsMax = 256;
const checkMs = 1_000;
const compareMs = 10_000;

const digest = (text: string, length: number): string => hash('sha256', text).slice(0, length);

const isConnected = ({ file, socket }: Target): boolean =>
  file.isOpen && socket?.destroyed === false;

export const runtimeFolder = (folder: string): string =>
  join('/run/pileus-iscsi', digest(folder, 16));

export class IscsiTargets {
  private readonly parts: IscsiParts;
  private readonly runtime: string;
  private readonly tgt: Tgt;
  private readonly targets = new Map<string, Target>();
  private readonly locks = new KeyedLocks();
  private readonly unwatch: () => void;
  private closePortal: (() => void) | undefined;
  private timer: Timer;
  private lastTid = 0;
  private isClosed = false;

  constructor(parts: IscsiParts) {
    this.parts = parts;
    this.runtime = runtimeFolder(parts.folder);
    this.tgt = new Tgt(this.runtime);
    for (const key of ifThere(() => fs.readdirSync(parts.folder)) ?? []) this.add(key);
    this.unwatch = parts.volumes.onDetach((volume) => {
      for (const target of this.targets.values())
        if (target.key.startsWith(volume)) target.dueMs = 0;
    });
    this.timer = systemClock.after(0, () => this.check());
  }

  async ensure(volume: string, attachment: string): Promise<IscsiTarget> {
    const key = `${volume}.${attachment}`;
    await ensureFeature('iscsi', 'iSCSI targets');
    return await this.locks.within(key, async () => {
      const known = this.targets.get(key);
      if (known !== undefined) return await this.serve(known);
      if (this.targets.size >= targetsMax)
        throw new Failure(
          'conflict',
          'too-many-targets',
          `This machine already has ${targetsMax} iSCSI targets. Detach one, or use NBD`,
        );
      const target = this.add(key);
      try {
        await this.mark(key);
        return await this.serve(target);
      } catch (error) {
        await this.remove(target);
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer.cancel();
    this.unwatch();
    await this.locks.within('', () => this.stop());
    // A target that was being opened has failed by now, or left its file open.
    for (const { key, file } of this.targets.values())
      await this.locks.within(key, () => file.close());
  }

  private add(key: string): Target {
    const id = digest(key, 16);
    const iqn = `iqn.2010-10.org.openstack:volume-${key.split('.')[0]}:${id}`;
    const name = { tid: ++this.lastTid, iqn, username: `pileus-${id}` };
    const file = new NbdFile(join(this.runtime, 'files', id), systemClock);
    const target = { key, name, file, served: undefined, dueMs: 0, isChecking: false };
    this.targets.set(key, target);
    return target;
  }

  private async mark(key: string): Promise<void> {
    const { folder } = this.parts;
    await systemDisk.makeDirectory(folder);
    await fs.promises.writeFile(join(folder, key), '');
    for (const path of [folder, dirname(folder)]) await systemDisk.syncDirectory(path);
  }

  /** Fails `missing` when the attachment or its volume is gone. */
  private async serve(target: Target): Promise<IscsiTarget> {
    const { volumes, portal } = this.parts;
    const { name, file } = target;
    const [volume = '', attachment = ''] = target.key.split('.');
    const { exportName, mode } = await volumes.credentials(volume, attachment);
    const { sizeBytes, sealed, mirror } = await volumes.get(volume);
    const readOnly = mode === 'ro' || sealed || mirror === true;
    // Windows takes 12 to 16 characters, and some initiators read a leading 0x as hexadecimal.
    const password = hash('sha512', `chap/${exportName}`, 'base64')
      .replace(/[^1-9a-z]/gi, '')
      .slice(0, 16);
    const configuration = `${password} ${sizeBytes} ${readOnly}`;
    await this.locks.within('', () => this.start());
    if (target.served !== configuration || !isConnected(target)) {
      await this.disconnect(target);
      await this.tgt.reset(name);
      await this.connect(target, { exportName, readOnly });
      await this.tgt.serve(name, {
        path: file.path,
        password,
        readOnly,
        serial: volume.replaceAll('-', ''),
      });
      target.served = configuration;
    }
    return { port: portal.port, iqn: name.iqn, lun, username: name.username, password };
  }

  /**
   * Accepts one connection. On a second, QEMU would resend the writes of sessions that have ended,
   * or moved to another member. The target is rebuilt instead, and live initiators resend theirs.
   */
  private async connect(target: Target, source: Omit<NbdExport, 'socketPath'>): Promise<void> {
    const socketPath = join(this.runtime, `nbd-${target.name.tid}.sock`);
    const listener = createServer((socket) => {
      listener.close();
      target.socket = socket;
      this.parts.accept(socket, { local: true, remote: true });
    });
    await listenPrivately(listener, socketPath);
    try {
      await target.file.open({ ...source, socketPath });
    } finally {
      if (listener.listening) listener.close();
    }
  }

  /** Sessions end first, so that initiators resend their commands instead of seeing errors. */
  private async disconnect(target: Target): Promise<void> {
    target.served = undefined;
    if (this.isRunning) await this.tgt.disconnect(target.name);
    await target.file.close();
  }

  private async remove(target: Target): Promise<void> {
    await this.disconnect(target);
    if (this.isRunning) await this.tgt.remove(target.name);
    await systemDisk.remove(join(this.parts.folder, target.key));
    this.targets.delete(target.key);
    await this.locks.within('', async () => {
      if (this.targets.size === 0) await this.stop();
    });
  }

  private get isRunning(): boolean {
    return this.closePortal !== undefined && this.tgt.isRunning;
  }

  private async start(): Promise<void> {
    if (this.isClosed)
      throw new Failure(
        'closed',
        'iscsi-closed',
        'The gateway is stopping. Retry after its restart',
      );
    if (this.isRunning) return;
    await ensureFeature('iscsi', 'iSCSI targets');
    await this.stop();
    fs.mkdirSync(this.runtime, { recursive: true, mode: 0o700 });
    const tgtd = await this.tgt.start(
      { host: '127.0.0.1', port: 0 },
      [...this.targets.values()].map(({ name }) => name),
    );
    const { portal, log } = this.parts;
    this.closePortal = await openPortal({ portal, tgtd, log, net: systemNet, clock: systemClock });
  }

  /** Also kills the daemons of a crashed predecessor, which could repeat an old write. */
  private async stop(): Promise<void> {
    this.closePortal?.();
    this.closePortal = undefined;
    if (!fs.existsSync(this.runtime)) return;
    this.tgt.kill();
    const files = join(this.runtime, 'files');
    for (const id of ifThere(() => fs.readdirSync(files)) ?? [])
      await new NbdFile(join(files, id), systemClock).close();
    await this.tgt.exited();
    await runTool(['rm', '-rf', '--one-file-system', this.runtime]);
  }

  private check(): void {
    this.timer = systemClock.after(checkMs, () => this.check());
    const nowMs = systemClock.monotonicMs();
    for (const target of this.targets.values()) {
      const isServed = this.isRunning && target.served !== undefined && isConnected(target);
      if (target.isChecking || (isServed && nowMs < target.dueMs)) continue;
      target.isChecking = true;
      target.dueMs = nowMs + compareMs;
      const work = { name: 'iSCSI export', subject: `attachment ${target.key}` };
      void this.locks
        .within(target.key, () => this.reconcile(target))
        .then(
          () => reportSuccess(this.parts.log, work),
          (error: unknown) => reportFailure(this.parts.log, work, error),
        )
        .finally(() => {
          target.isChecking = false;
        });
    }
  }

  private async reconcile(target: Target): Promise<void> {
    if (this.targets.get(target.key) !== target) return;
    try {
      await this.serve(target);
    } catch (error) {
      if (!isFailure(error) || !['attachment-missing', 'volume-missing'].includes(error.code))
        throw error;
      await this.remove(target);
    }
  }
}
