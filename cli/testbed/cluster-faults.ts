/**
 * Injects faults into a simulated cluster of members, lists them, and heals them. Link faults are
 * recorded in `faults.json`, so that they outlast a reboot; other faults are read from the
 * machines.
 */

import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, Gate, ifThere, systemFiles } from '#common';
import { commandName, shellWord } from '#common/system/environment';
import { runTool } from '#common/system/tools';
import { dataFolder, findRunningPid, writePrivate } from '#membership/folder/data-folder';
import { ensureFakeClock } from './fake-clock.ts';
import { clients, directionsOf, involves, LinkFault } from './link-faults.ts';
import { MemberCluster } from './member-cluster.ts';
import { dropPackets, ensurePacketTools, holdPackets } from './packet-faults.ts';

export type Fault =
  | LinkFault
  | { readonly kind: 'off' | 'paused'; readonly machine: string }
  | { readonly kind: 'clock'; readonly machine: string; readonly offsetSeconds: number };

const LinkFaults = Type.Array(LinkFault);

export class ClusterFaults {
  readonly cluster: MemberCluster;
  /** A machine must not lose its cable while its packet rules change. */
  private readonly lock = new Gate({ name: 'faults', inFlightMax: 1, waitingMax: 100 });

  constructor(cluster: MemberCluster) {
    this.cluster = cluster;
  }

  static open(folder: string): ClusterFaults {
    const cluster = MemberCluster.find(folder);
    if (cluster !== undefined) return new ClusterFaults(cluster);
    const message = `There is no simulated cluster of members in ${folder}. Create one with ${commandName} testbed up ${shellWord(folder)} --members 3`;
    throw new Failure('missing', 'no-cluster', message);
  }

  list(): Fault[] {
    const ofMachines = this.cluster.members.flatMap(({ machine, clock }): Fault[] => {
      const [{ name }, { offsetSeconds }] = [machine, clock];
      return [
        ...(this.isRunning(name) ? [] : [{ kind: 'off', machine: name } as const]),
        ...(machine.isPaused ? [{ kind: 'paused', machine: name } as const] : []),
        ...(offsetSeconds === 0 ? [] : [{ kind: 'clock', machine: name, offsetSeconds } as const]),
      ];
    });
    return [...ofMachines, ...this.links];
  }

  snapshots(): { machine: string; takenAt: string }[] {
    return this.cluster.names.flatMap((machine) => {
      const taken = ifThere(() => fs.statSync(this.snapshotOf(machine)).mtime);
      return taken === undefined ? [] : [{ machine, takenAt: taken.toISOString() }];
    });
  }

  /** Boots a machine with the link faults and the clock that it had. */
  async start(name: string): Promise<void> {
    const { machine } = this.cluster.get(name);
    await this.lock.within(async () => {
      await machine.powerOn();
      if (this.links.length > 0) await this.applyLinks(name);
    });
    await this.cluster.start(name);
  }

  kill(name: string): Promise<void> {
    return this.lock.within(() => this.cluster.kill(name));
  }

  pause(name: string): void {
    const { machine } = this.cluster.get(name);
    if (!machine.isOn) throw machine.offFailure();
    machine.signal('SIGSTOP');
  }

  resume(name: string): void {
    this.cluster.get(name).machine.signal('SIGCONT');
  }

  /** Whether the machine was started before libfaketime was installed. */
  needsRestartForClock(name: string): boolean {
    const { data, clock } = this.cluster.get(name);
    const pid = findRunningPid(dataFolder(data));
    return pid !== undefined && !clock.isFollowedBy(pid);
  }

  async setClock(name: string, offsetSeconds: number): Promise<void> {
    const { clock } = this.cluster.get(name);
    if (offsetSeconds !== 0) {
      ensureFakeClock();
      if (this.needsRestartForClock(name)) {
        this.resume(name);
        await this.cluster.restart(name);
      }
    }
    clock.set(offsetSeconds);
  }

  async addLink(fault: LinkFault): Promise<void> {
    for (const name of fault.kind === 'isolate' ? [fault.machine] : [fault.from, fault.to])
      if (name !== clients || fault.kind === 'isolate') this.cluster.get(name);
    if (fault.kind !== 'isolate' && fault.from === fault.to)
      throw new Failure('invalid', 'bad-arguments', 'A link has two ends. Name two machines');
    ensurePacketTools();
    await this.changeLinks((all) => [
      ...all.filter((one) => !isDeepStrictEqual(one, fault)),
      fault,
    ]);
  }

  removeLink(fault: LinkFault): Promise<void> {
    return this.changeLinks((all) => all.filter((one) => !isDeepStrictEqual(one, fault)));
  }

  /** Copies the machine's disks while it is paused, and replaces its earlier snapshot. */
  async snapshot(name: string): Promise<void> {
    const { machine } = this.cluster.get(name);
    const [target, wasPaused] = [this.snapshotOf(name), machine.isPaused];
    const draft = `${target}.new`;
    await fs.promises.rm(draft, { recursive: true, force: true });
    fs.mkdirSync(draft, { recursive: true, mode: 0o700 });
    try {
      await machine.pause();
      await copy(this.cluster.disksOf(name), draft);
    } finally {
      if (!wasPaused) machine.signal('SIGCONT');
    }
    await fs.promises.rm(target, { recursive: true, force: true });
    fs.renameSync(draft, target);
  }

  /** Powers the machine off, and returns its disks to the snapshot. Its logs stay, as evidence. */
  async restore(name: string): Promise<void> {
    const [{ data }, source] = [this.cluster.get(name), this.snapshotOf(name)];
    if (!fs.existsSync(source)) {
      const message = `${name} has no snapshot. Take one with ${commandName} testbed snapshot ${shellWord(this.cluster.folder)} ${name}`;
      throw new Failure('missing', 'no-snapshot', message);
    }
    await this.kill(name);
    for (const disk of this.cluster.disksOf(name)) {
      const isRestored = (entry: string) => disk !== data || entry !== 'log';
      for (const entry of fs.readdirSync(disk).filter(isRestored))
        await fs.promises.rm(join(disk, entry), { recursive: true });
      const saved = join(source, basename(disk));
      const entries = (ifThere(() => fs.readdirSync(saved)) ?? []).filter(isRestored);
      if (entries.length > 0)
        await copy(
          entries.map((entry) => join(saved, entry)),
          disk,
        );
    }
  }

  /** Ends the faults of one machine, or of all. */
  async heal(only?: string): Promise<void> {
    const names = only === undefined ? this.cluster.names : [only];
    for (const name of names) {
      await this.setClock(name, 0);
      this.resume(name);
    }
    await this.changeLinks((all) =>
      all.filter((one) => !names.some((name) => involves(one, name))),
    );
    await Promise.all(
      names.filter((name) => !this.isRunning(name)).map((name) => this.start(name)),
    );
  }

  private isRunning(name: string): boolean {
    return findRunningPid(dataFolder(this.cluster.get(name).data)) !== undefined;
  }

  private snapshotOf(name: string): string {
    return join(this.cluster.folder, 'snapshots', name);
  }

  private get linksFile(): string {
    return join(this.cluster.folder, 'faults.json');
  }

  private get links(): LinkFault[] {
    const links: unknown = JSON.parse(
      ifThere(() => fs.readFileSync(this.linksFile, 'utf8')) ?? '[]',
    );
    if (Value.Check(LinkFaults, links)) return links;
    const message = `The list of faults ${this.linksFile} is invalid. Delete it, then kill and start each machine`;
    throw new Failure('corrupt', 'cluster-damaged', message);
  }

  private changeLinks(change: (links: LinkFault[]) => LinkFault[]): Promise<void> {
    return this.lock.within(async () => {
      const before = this.links;
      const after = change(before);
      writePrivate(systemFiles, this.linksFile, JSON.stringify(after));
      const affected = [...before, ...after]
        .filter((fault) => before.includes(fault) !== after.includes(fault))
        .flatMap((fault) => directionsOf(fault, this.cluster.names))
        .map(({ from, to }) => (to === clients ? from : to));
      await Promise.all([...new Set(affected)].map((name) => this.applyLinks(name)));
    });
  }

  /** The receiver drops a packet, because a sender that drops a packet reports an error at once. */
  private async applyLinks(name: string): Promise<void> {
    const { cluster } = this;
    const { machine } = cluster.get(name);
    if (!machine.isOn) return;
    const addressOf = (peer: string) =>
      peer === clients ? cluster.clientAddress : cluster.get(peer).machine.address;
    const directions = this.links.flatMap((fault) => directionsOf(fault, cluster.names));
    const inbound = directions.filter(({ to }) => to === name);
    const isMute = directions.some(({ from, to }) => from === name && to === clients);
    await dropPackets(machine, {
      from: [
        ...new Set(inbound.filter(({ isHeld }) => !isHeld).map(({ from }) => addressOf(from))),
      ],
      to: isMute ? [cluster.clientAddress] : [],
    });
    const held = inbound.filter(({ isHeld }) => isHeld);
    await holdPackets(
      machine,
      held.map(({ from, sparesSharedAddress }) => ({
        address: addressOf(from),
        sparesSharedAddress,
      })),
    );
  }
}

async function copy(sources: readonly string[], folder: string): Promise<void> {
  const options = ['--archive', '--reflink=auto', '--sparse=always'];
  await runTool(['cp', ...options, '--target-directory', folder, ...sources], {
    timeoutMs: Infinity,
  });
}
