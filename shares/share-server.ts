/** Follows the plan while this machine has the address, and releases the shares otherwise. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { assert, ifThere, messageOf, startJob, type WakeableJob } from '#common';
import { mountedDevice } from '#common/mounts/file-system';
import {
  followingPlan,
  isShareName,
  type PlannedShare,
  type ShareReport,
} from '#common/share-plan';
import {
  ensureFeature,
  installPackages,
  installProgress,
  mayInstall,
  packagesFor,
} from '#common/system/packages';
import { runScript, runTool } from '#common/system/tools';
import type { Login, Place, ShareParts } from './parts.ts';
import { ServedShare } from './served-share.ts';
import { SmbServer } from './smb-server.ts';
import { readSockets, type Socket } from './sockets.ts';

/** A member that stalls loses the virtual IP for a moment, and usually gets it back. */
const patienceMs = 1_500;
/** Keys and memberships expire without a change of identity. */
const loginsMs = 10_000;
const installAgainMs = 60_000;

export class ShareServer {
  /** The clients at the virtual IP, which its next holder must tell of a failover. */
  connections: readonly Socket[] = [];
  private readonly parts: ShareParts;
  /** It is a shared mount, so that the mounts in it reach the sandboxes that are running. */
  private readonly served: string;
  private readonly shares = new Map<string, ServedShare>();
  private readonly releases = new Map<string, Promise<void>>();
  private readonly smb: SmbServer;
  private readonly jobs: Readonly<Record<'volumes' | 'smb', WakeableJob>>;
  private readonly unfollow: () => void;
  /** Unknown until the control plane has told it. */
  private plan: readonly PlannedShare[] | undefined;
  private place: (Place & { readonly seenMs: number }) | undefined;
  private packages: { readonly isReady: boolean; readonly why?: string; readonly atMs: number };
  private logins: { readonly key: string; readonly all: readonly Login[] } | undefined;
  private changes = 0;
  private overSmb: { readonly shares: readonly PlannedShare[]; readonly problem?: string };

  constructor(parts: ShareParts) {
    const { folder, clock, log, observers } = parts;
    this.parts = parts;
    this.served = join(folder, 'served');
    this.smb = new SmbServer(join(folder, 'smb'), parts);
    this.overSmb = { shares: [] };
    this.packages = { isReady: false, atMs: Number.NEGATIVE_INFINITY };
    // After a crash of this process, the mounts still hold changes that were not synced.
    for (const id of ifThere(() => fs.readdirSync(join(folder, 'state'))) ?? []) this.shareOf(id);
    const start = (name: string, idleMs: number, run: () => Promise<void>) =>
      startJob(
        { name, step: () => run().then(() => 'idle') },
        { clock, log, observers, restRatio: 0, idleMs },
      );
    this.jobs = {
      volumes: start('shares', 500, () => this.followPlan()),
      smb: start('SMB server', 1_000, () => this.followLogins()),
    };
    this.unfollow = parts.identity.onChange(() => {
      this.changes++;
      this.jobs.smb.wake();
    });
  }

  serve(sent: readonly PlannedShare[]): Omit<ShareReport, 'machine'> {
    const plan = followingPlan(this.plan ?? [], sent);
    for (const { name } of plan) assert(isShareName(name), 'a share has a valid name');
    if (JSON.stringify(plan) !== JSON.stringify(this.plan))
      for (const job of Object.values(this.jobs)) job.wake();
    this.plan = plan;
    const shares = [...this.shares.values()].map(({ id, revision, problem }) => {
      const hasSmb = plan.find((one) => one.id === id)?.smb === true;
      const overSmb = this.overSmb.shares.find((one) => one.id === id)?.revision;
      const isServed = overSmb === (hasSmb ? revision : undefined) && !this.releases.has(id);
      const ofSmb = hasSmb ? this.overSmb.problem : undefined;
      return { id, revision: isServed ? revision : undefined, problem: problem ?? ofSmb };
    });
    const delay = this.packages.isReady ? undefined : installProgress();
    return { shares, host: this.place?.host, refusal: this.packages.why, delay };
  }

  async flush(id: string): Promise<void> {
    await this.shares.get(id)?.flush();
  }

  async close(): Promise<void> {
    this.unfollow();
    await Promise.all(Object.values(this.jobs).map((job) => job.stop()));
    await this.smb.stop();
    for (const share of this.shares.values()) this.release(share);
    await Promise.all(this.releases.values());
    if (this.shares.size > 0) return;
    if (mountedDevice(this.served) !== undefined) await runTool(['umount', this.served]);
    fs.rmSync(this.parts.folder, { recursive: true, force: true });
  }

  private async followPlan(): Promise<void> {
    const { clock } = this.parts;
    const found = await this.parts.findPlace();
    const nowMs = clock.monotonicMs();
    if (found !== undefined) this.place = { ...found, seenMs: nowMs };
    else if (nowMs - (this.place?.seenMs ?? nowMs) > patienceMs) this.place = undefined;
    const { place, plan } = this;
    if (place !== undefined && plan === undefined) return;
    const wanted = place === undefined ? [] : (plan ?? []);
    for (const share of this.shares.values())
      if (!wanted.some(({ id }) => id === share.id)) this.release(share);
    // Every member installs them, so that a failover does not wait for that.
    if (plan?.length) this.install();
    this.connections = place?.isVirtual && wanted.length > 0 ? await this.clientsOf(wanted) : [];
    if (found === undefined || wanted.length === 0 || !this.packages.isReady) return;
    if (!wanted.every(({ id }) => this.shares.get(id)?.isMounted)) await this.prepareFolder();
    for (const share of wanted)
      if (!this.releases.has(share.id)) this.shareOf(share.id).serve(share, found.address);
  }

  private async followLogins(): Promise<void> {
    const { place, plan = [] } = this;
    const shares = plan.filter(({ id, smb }) => smb && this.shares.get(id)?.isMounted);
    try {
      if (place === undefined || shares.length === 0) await this.smb.stop();
      else {
        const address = { host: place.address, port: this.parts.settings.smbPort };
        const logins = await this.loginsOf([...new Set(shares.map((one) => one.projectId))]);
        await this.smb.ensure({ shares, logins, address, folder: this.served });
      }
      this.overSmb = { shares };
    } catch (err) {
      const problem = messageOf(err);
      if (problem !== this.overSmb.problem) this.parts.log.warn({ err }, 'SMB cannot be served');
      this.overSmb = { shares: [], problem };
    }
  }

  private async loginsOf(projectIds: readonly string[]): Promise<readonly Login[]> {
    const period = Math.floor(this.parts.clock.monotonicMs() / loginsMs);
    const key = [this.changes, period, ...projectIds].join();
    if (this.logins?.key !== key)
      this.logins = { key, all: await this.parts.identity.loginsOf(projectIds) };
    return this.logins.all;
  }

  private shareOf(id: string): ServedShare {
    const changed = () => this.jobs.smb.wake();
    return this.shares.getOrInsertComputed(id, () => new ServedShare(id, this.parts, changed));
  }

  /** The next step repeats a release that has failed. */
  private release(share: ServedShare): void {
    const { id } = share;
    this.releases.getOrInsertComputed(id, () =>
      share
        .release()
        .then(() => void this.shares.delete(id))
        .catch((err: unknown) => this.parts.log.warn({ err, volume: id }, 'a share stays mounted'))
        .finally(() => this.releases.delete(id)),
    );
  }

  private install(): void {
    const nowMs = () => this.parts.clock.monotonicMs();
    if (this.packages.isReady || nowMs() - this.packages.atMs < installAgainMs) return;
    this.packages = { isReady: false, atMs: Number.POSITIVE_INFINITY };
    // A machine may have Samba without the modules that the shares need.
    const installing = mayInstall()
      ? installPackages(packagesFor.shares)
      : ensureFeature('shares', 'Shares');
    void installing.then(
      () => {
        this.packages = { isReady: true, atMs: nowMs() };
        this.jobs.volumes.wake();
      },
      (error: unknown) => {
        this.packages = { isReady: false, why: messageOf(error), atMs: nowMs() };
      },
    );
  }

  private async prepareFolder(): Promise<void> {
    const { served } = this;
    if (mountedDevice(served) !== undefined) return;
    fs.mkdirSync(served, { recursive: true, mode: 0o700 });
    const script = 'chmod 755 "$served"; mount --bind --make-shared "$served" "$served"';
    await runScript(script, { env: { served } });
  }

  private async clientsOf(shares: readonly PlannedShare[]): Promise<Socket[]> {
    const { smbPort, nfsPort } = this.parts.settings;
    const ports = new Set([smbPort, ...shares.map(({ slot }) => nfsPort + slot)]);
    return (await readSockets()).filter((one) => !one.isListening && ports.has(one.port));
  }
}
