/**
 * This machine's side of the cluster's iSCSI targets: initiator → portal → tgtd → `NbdFile` → the
 * gateway. The gateway treats them as remote clients, so every acknowledged write is durable, and
 * deleting the attachment fences its initiators.
 *   1. Every target is defined in tgtd, offline, so that discovery lists it.
 *   2. A login to a target without sessions reconnects it to the volume. That connection's first
 *      write supersedes those of the machines where the initiator was before (`sessions.ts`).
 *   3. A target that has no sessions, has lost its connection or has changed is disconnected. Its
 *      initiators log in again.
 */
import * as fs from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  Failure,
  ifThere,
  KeyedLocks,
  listenPrivately,
  pollUntil,
  reportFailure,
  reportSuccess,
  systemClock,
  type Timer,
} from '#common';
import { NbdFile } from '#common/system/nbd-file';
import { ensureFeature } from '#common/system/packages';
import { runTool } from '#common/system/tools';
import type { IscsiParts, IscsiTarget } from './iscsi.ts';
import { loginMsMax } from './portal.ts';
import type { SessionFence } from './session-fence.ts';
import { digest, namesOf, type TargetRows, type TargetSource } from './target-rows.ts';
import { lun, type Portal, type TargetName, Tgt } from './tgt.ts';

export interface TargetsParts extends IscsiParts {
  readonly rows: TargetRows;
  readonly fence: SessionFence;
  /** Opens the portal. Idempotent. */
  listen(): Promise<void>;
}

interface Target {
  readonly key: string;
  readonly name: TargetName;
  readonly file: NbdFile;
  /** The file's only connection to the gateway. */
  socket?: Socket;
  /** What tgtd is configured with, and since when. */
  served?: { readonly source: TargetSource; readonly sinceMs: number } | undefined;
  /** Shared by the logins that wait for it. */
  preparing?: Promise<void> | undefined;
  loginMs: number;
  dueMs: number;
  isChecking: boolean;
  hasFailed: boolean;
}

const targetsMax = 256;
const checkMs = 1_000;
const compareMs = 10_000;
/** An idle target only needs to notice a detach that this gateway has missed. */
const compareIdleMs = 300_000;
/** Logins this close together share a connection. No initiator fails over and back so fast. */
const freshMs = 2_000;

const isConnected = ({ served, file, socket }: Target): boolean =>
  served !== undefined && file.isOpen && socket?.destroyed === false;

const serves = (target: Target, source: TargetSource): boolean =>
  isConnected(target) && isDeepStrictEqual(target.served?.source, source);

export const runtimeFolder = (folder: string): string =>
  join('/run/pileus-iscsi', digest(folder, 16));

export class IscsiTargets {
  private readonly parts: TargetsParts;
  private readonly runtime: string;
  private readonly tgt: Tgt;
  /** By IQN. */
  private readonly targets = new Map<string, Target>();
  /** One for each target's key, and '' for tgtd. */
  private readonly locks = new KeyedLocks();
  private readonly unwatch: () => void;
  private tgtd: Portal | undefined;
  private timer: Timer;
  private lastTid = 0;
  private isClosed = false;

  constructor(parts: TargetsParts) {
    this.parts = parts;
    this.runtime = runtimeFolder(parts.folder);
    this.tgt = new Tgt(this.runtime);
    this.unwatch = parts.volumes.onDetach((volume) => {
      for (const target of this.targets.values())
        if (target.key.startsWith(volume)) target.dueMs = 0;
    });
    this.timer = systemClock.after(checkMs, () => this.checkAll());
  }

  async ensure(key: string): Promise<IscsiTarget> {
    const { rows, portal } = this.parts;
    await ensureFeature('iscsi', 'iSCSI targets');
    return await this.locks.within(key, async () => {
      const source = await rows.describe(key);
      if (!(await rows.has(source))) await this.create(source);
      return { ...namesOf(key), port: portal.port, lun, password: source.password };
    });
  }

  /** Defines the targets that are new to this machine. */
  async include(keys: readonly string[]): Promise<void> {
    const added = keys.filter((key) => !this.has(namesOf(key).iqn)).map((key) => this.add(key));
    for (const target of added) if (!this.isClosed) await this.check(target);
  }

  has(iqn: string): boolean {
    return this.targets.has(iqn);
  }

  /** Prepares for a login or a discovery. Returns tgtd's address, if there are any targets. */
  async prepare(iqn: string | undefined): Promise<Portal | undefined> {
    const target = this.targets.get(iqn ?? '');
    if (target === undefined) return this.tgtd;
    target.preparing ??= this.locks
      .within(target.key, () => this.prepareLogin(target))
      .finally(() => {
        target.preparing = undefined;
      });
    await target.preparing;
    return this.tgtd;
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
    const name = { ...namesOf(key), tid: ++this.lastTid };
    const file = new NbdFile(join(this.runtime, 'files', digest(key, 16)), systemClock);
    const target = { key, name, file, loginMs: 0, dueMs: 0, isChecking: false, hasFailed: false };
    this.targets.set(name.iqn, target);
    return target;
  }

  /** Serves it once, so that a failure reaches the person who exports and not an initiator. */
  private async create(source: TargetSource): Promise<void> {
    const { rows } = this.parts;
    if ((await rows.list()).filter((key) => key !== source.key).length >= targetsMax) {
      const message = `The cloud already has ${targetsMax} iSCSI targets. Detach one, or use NBD`;
      throw new Failure('conflict', 'too-many-targets', message);
    }
    const target = this.targets.get(namesOf(source.key).iqn) ?? this.add(source.key);
    try {
      await this.serve(target, source);
      await this.disconnect(target);
      await rows.add(source);
    } catch (error) {
      await this.remove(target);
      throw error;
    }
  }

  private async prepareLogin(target: Target): Promise<void> {
    const source = await this.findSource(target);
    if (source === undefined) return;
    const { fence } = this.parts;
    const { iqn } = target.name;
    // A connection that has written may have been fenced since, by another writer of the volume.
    const isFresh = () =>
      fence.isInUse(iqn) ||
      (!fence.written.has(iqn) &&
        systemClock.monotonicMs() - (target.served?.sinceMs ?? 0) < freshMs);
    // Rebuilding would break a login in progress, such as that of the initiator's other path.
    const waitMs = target.loginMs + freshMs - systemClock.monotonicMs();
    await pollUntil({ clock: systemClock, everyMs: 50, limitMs: Math.max(waitMs, 0) }, isFresh);
    if (!isFresh() || !this.isRunning || !serves(target, source)) await this.serve(target, source);
    target.loginMs = systemClock.monotonicMs();
  }

  /** Removes a target whose attachment is gone. */
  private async findSource(target: Target): Promise<TargetSource | undefined> {
    if (this.targets.get(target.name.iqn) !== target) return undefined;
    const source = await this.parts.rows.find(target.key);
    if (source === undefined) await this.remove(target);
    return source;
  }

  private async serve(target: Target, source: TargetSource): Promise<void> {
    const { name, file } = target;
    const { password, readOnly, serial } = source;
    await this.locks.within('', () => this.start());
    await this.disconnect(target);
    // After a failure, the next check cleans up.
    target.dueMs = 0;
    await this.tgt.reset(name);
    await this.connect(target, source);
    await this.tgt.serve(name, { path: file.path, password, readOnly, serial });
    const sinceMs = systemClock.monotonicMs();
    target.served = { source, sinceMs };
    target.dueMs = sinceMs + compareMs;
  }

  /**
   * Accepts one connection. On a second, QEMU would resend the writes of sessions that have ended,
   * or moved to another member. The target is rebuilt instead, and live initiators resend theirs.
   */
  private async connect(target: Target, { exportName, readOnly }: TargetSource): Promise<void> {
    const socketPath = join(this.runtime, `nbd-${target.name.tid}.sock`);
    const listener = createServer((socket) => {
      listener.close();
      target.socket = socket;
      this.parts.accept(socket, { local: true, remote: true });
    });
    await listenPrivately(listener, socketPath);
    try {
      // Like tgtd, whose threads could not exit while they wait for the file.
      await target.file.open({ exportName, readOnly, socketPath, endsWithProcess: true });
    } finally {
      if (listener.listening) listener.close();
    }
  }

  /** Sessions end first, so that initiators resend their commands instead of seeing errors. */
  private async disconnect(target: Target): Promise<void> {
    target.served = undefined;
    if (this.isRunning) await this.tgt.disconnect(target.name);
    const { fence } = this.parts;
    const { iqn } = target.name;
    // The file sends no DISC, so only the initiator's logout ends its hold.
    const hasLeft = fence.loggedOut.delete(iqn) && fence.written.has(iqn);
    // Closing first would look like a crash, and a waiting writer would then fence the export.
    try {
      if (hasLeft) await this.giveBack(target);
    } finally {
      await target.file.close();
      fence.written.delete(iqn);
    }
  }

  /** Unless the initiator has taken the volume, or has continued at another member. */
  private async giveBack({ key }: Target): Promise<void> {
    const { volumes } = this.parts;
    const [volume = '', id = ''] = key.split('.');
    const own = (await volumes.holding(volume)).holders.find((one) => one.attachment === id);
    if (own?.kind === 'export' && own.gateway === volumes.options.gateway)
      await volumes.giveBack(volume, id, own.generation);
  }

  private async remove(target: Target): Promise<void> {
    await this.disconnect(target);
    if (this.isRunning) await this.tgt.remove(target.name);
    this.targets.delete(target.name.iqn);
    await this.locks.within('', async () => {
      if (this.targets.size === 0) await this.stop();
    });
  }

  private get isRunning(): boolean {
    return this.tgtd !== undefined && this.tgt.isRunning;
  }

  private async start(): Promise<void> {
    if (this.isClosed)
      throw new Failure(
        'closed',
        'iscsi-closed',
        'The gateway is stopping. Retry after its restart',
      );
    if (this.isRunning) return;
    await this.parts.listen();
    await ensureFeature('iscsi', 'iSCSI targets');
    await this.stop();
    fs.mkdirSync(this.runtime, { recursive: true, mode: 0o700 });
    this.tgtd = await this.tgt.start(
      { host: '127.0.0.1', port: 0 },
      [...this.targets.values()].map(({ name }) => name),
    );
  }

  /** Also kills the daemons of a crashed predecessor, which could repeat an old write. */
  private async stop(): Promise<void> {
    this.tgtd = undefined;
    if (!fs.existsSync(this.runtime)) return;
    this.tgt.kill();
    const files = join(this.runtime, 'files');
    for (const id of ifThere(() => fs.readdirSync(files)) ?? [])
      await new NbdFile(join(files, id), systemClock).close();
    await this.tgt.exited();
    await runTool(['rm', '-rf', '--one-file-system', this.runtime]);
  }

  private checkAll(): void {
    this.timer = systemClock.after(checkMs, () => this.checkAll());
    const { isRunning } = this;
    for (const target of this.targets.values()) {
      const isSettled = isRunning && (target.served === undefined || this.isWanted(target));
      const isDue = systemClock.monotonicMs() >= target.dueMs || !(isSettled || target.hasFailed);
      if (isDue && !target.isChecking) void this.check(target);
    }
  }

  private isWanted(target: Target): boolean {
    const { fence } = this.parts;
    const { iqn } = target.name;
    // A connection that has written holds the volume, and a later login replaces it anyway.
    const waitMs = fence.written.has(iqn) ? freshMs : loginMsMax;
    const mayLogIn = systemClock.monotonicMs() - target.loginMs < waitMs;
    return isConnected(target) && (mayLogIn || fence.isInUse(iqn));
  }

  private async check(target: Target): Promise<void> {
    const work = { name: 'iSCSI export', subject: `attachment ${target.key}` };
    target.isChecking = true;
    try {
      await this.locks.within(target.key, () => this.reconcile(target));
      target.hasFailed = false;
      reportSuccess(this.parts.log, work);
    } catch (error) {
      target.hasFailed = true;
      target.dueMs = systemClock.monotonicMs() + compareMs;
      reportFailure(this.parts.log, work, error);
    } finally {
      target.isChecking = false;
    }
  }

  private async reconcile(target: Target): Promise<void> {
    // A removed target's file may belong to its successor.
    if (this.targets.get(target.name.iqn) !== target) return;
    const isWanted = this.isWanted(target);
    target.dueMs = systemClock.monotonicMs() + (isWanted ? compareMs : compareIdleMs);
    if (!isWanted) await this.disconnect(target);
    const source = await this.findSource(target);
    if (source === undefined) return;
    await this.locks.within('', () => this.start());
    if (!isWanted) await this.tgt.define(target.name);
    else if (!serves(target, source)) await this.disconnect(target);
  }
}
