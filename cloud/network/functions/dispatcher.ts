/** Schedules functions on hosts, moves them off lost hosts, and derives their status. */
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '#common';
import type { NetworkCore } from '../core.ts';
import type { ManagedHost } from '../host/managed-host.ts';
import type { Model } from '../ovn/model.ts';
import type { Chassis } from '../ovn/render-options.ts';
import { type PlannedInstance, planInstance } from './assignments.ts';
import { HostPoller } from './host-poller.ts';
import type {
  FunctionInstance,
  FunctionKey,
  FunctionResources,
  FunctionStatus,
  InstanceStatus,
  NetworkFunction,
} from './interface.ts';
import { type Candidate, planInstances } from './placement.ts';
import { resourcesOf } from './resources.ts';
import { Specs } from './specs.ts';

export interface DispatcherParts {
  readonly core: NetworkCore;
  readonly hosts: ReadonlyMap<string, Pick<ManagedHost, 'functions' | 'problem'>>;
  chassis(): readonly Chassis[];
  problem(): string | undefined;
  changed(): void;
}

/** Long enough for a host's process to restart, or to find a new controller. */
const lostAfterMs = 10_000;

export class Dispatcher {
  private readonly parts: DispatcherParts;
  private readonly specs: Specs;
  private readonly pollers = new Map<string, HostPoller>();
  /** Since when a host has been unreachable, or a function without a host. */
  private waiting = new Map<string, number>();
  private phases = new Map<string, string>();
  private planned = new Map<string, PlannedInstance>();
  private model: Model | undefined;
  private placing: Promise<void> | undefined;
  private isClosed = false;

  constructor(parts: DispatcherParts) {
    this.parts = parts;
    this.specs = new Specs(parts.core, () => this.wakePollers());
  }

  /** Called once OVN has this model, so a moved instance's ports are bound to its new host. */
  follow(model: Model): void {
    const functions = [...model.function.values()];
    this.model = model;
    this.planned = new Map(
      functions.flatMap((stored) =>
        stored.instances.map((one) => [one.id, planInstance(model, stored, one)] as const),
      ),
    );
    this.specs.keep(model.function);
    for (const stored of functions) this.specs.find(stored);
    void this.ensure();
  }

  async ensure(): Promise<readonly string[]> {
    const { model } = this;
    if (model === undefined || this.isClosed) return [];
    this.wakePollers();
    this.noteWaiting(model);
    this.placing ??= this.schedule(model)
      .catch((error: unknown) => this.warn('failed to place a network function', error))
      .finally(() => {
        this.placing = undefined;
      });
    await this.placing;
    await this.announce([]);
    return [];
  }

  status(stored: NetworkFunction): FunctionStatus {
    const { core, problem } = this.parts;
    const instances = stored.instances
      .filter(({ host }) => host !== '')
      .map((one) => this.instanceStatus(stored, one));
    const failure =
      problem() ?? this.specs.errorOf(stored) ?? core.observed.refusalOf('function', stored.id);
    if (failure !== undefined) return { instances, phase: 'error', reason: failure };
    if (instances.length === 0 && stored.instances.length > 0)
      return this.isOverdue(stored.id)
        ? { instances, phase: 'error', reason: noHost }
        : { instances, phase: 'pending', reason: 'waiting for a host' };
    const worst =
      instances.find(({ phase }) => phase === 'error') ??
      instances.find(({ phase }) => phase === 'pending');
    return { instances, phase: worst?.phase ?? 'active', reason: worst?.reason };
  }

  list(): (FunctionStatus & FunctionKey)[] {
    return [...(this.model?.function.values() ?? [])].map((stored) => ({
      ...this.status(stored),
      kind: stored.kind,
      ownerId: stored.ownerId,
    }));
  }

  usage(): Map<string, FunctionResources> {
    const sums = new Map<string, FunctionResources>();
    for (const { host, kind } of this.planned.values()) {
      const own = resourcesOf(kind, this.parts.core.settings);
      const { memoryMib = 0, vcpus = 0 } = sums.get(host) ?? {};
      sums.set(host, { memoryMib: memoryMib + own.memoryMib, vcpus: vcpus + own.vcpus });
    }
    return sums;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([this.placing, ...[...this.pollers.values()].map((one) => one.close())]);
  }

  private instanceStatus(stored: NetworkFunction, instance: FunctionInstance): InstanceStatus {
    const poller = this.pollers.get(instance.host);
    const report = poller?.state === 'ready' ? poller.reports.get(instance.id) : undefined;
    const planned = this.planned.get(instance.id);
    const digest = planned && planned.stored.version >= stored.version ? planned.digest : 'none';
    const isUp = (planned ?? instance).ports.every(({ id }) => this.parts.core.observed.isUp(id));
    const reported = report?.assigned === digest ? report.error : undefined;
    const error = this.isOverdue(instance.host) ? lostHost : reported;
    const isActive = report?.applied === digest && isUp;
    return {
      ...instance,
      phase: error === undefined ? (isActive ? 'active' : 'pending') : 'error',
      reason: error ?? report?.waitsFor,
      // Daemons outlive a restart of the controller, which then has no reports yet.
      isServing: isUp && (report?.isServing ?? true),
      restarts: report?.restarts ?? 0,
      state: report?.state,
    };
  }

  private wakePollers(): void {
    const { core, hosts } = this.parts;
    if (this.isClosed) return;
    for (const [hostname, poller] of this.pollers) {
      if (hosts.get(hostname)?.functions === poller.host) continue;
      this.pollers.delete(hostname);
      void poller.close();
    }
    for (const [hostname, { functions: host }] of hosts) {
      if (host === undefined) continue;
      const poller =
        this.pollers.get(hostname) ??
        new HostPoller({
          core,
          hostname,
          host,
          planned: () => [...this.planned.values()].filter((one) => one.host === hostname),
          specOf: ({ stored }) => this.specs.find(stored),
          polled: async (changed) => {
            if (changed.length > 0) await this.announce(changed);
          },
        });
      this.pollers.set(hostname, poller);
      poller.wake();
    }
  }

  private noteWaiting(model: Model): void {
    const nowMs = this.parts.core.clock.monotonicMs();
    const keys = [...model.function.values()].flatMap(({ id, instances }) => {
      const hosts = instances.flatMap(({ host }) => host || []);
      return hosts.length === 0 ? id : hosts.filter((host) => !this.isReady(host));
    });
    this.waiting = new Map(keys.map((key) => [key, this.waiting.get(key) ?? nowMs]));
  }

  private isReady(hostname: string): boolean {
    return this.pollers.get(hostname)?.state === 'ready';
  }

  private isOverdue(key: string): boolean {
    const nowMs = this.parts.core.clock.monotonicMs();
    return nowMs - (this.waiting.get(key) ?? nowMs) > lostAfterMs;
  }

  private async schedule(model: Model): Promise<void> {
    const { core, hosts, chassis } = this.parts;
    if (model.function.size === 0) return;
    const taken = [...this.planned.values()].map(({ host }) => host);
    const count = (): Candidate[] =>
      chassis()
        .filter(({ hostname }) => this.isReady(hostname) && !hosts.get(hostname)?.problem)
        .map((one) => ({
          ...one,
          instances: taken.filter((host) => host === one.hostname).length,
        }));
    let candidates = count();
    let free: Map<string, number> | undefined;
    const freeOn = (hostname: string): number => free?.get(hostname) ?? Number.POSITIVE_INFINITY;
    for (const stored of model.function.values()) {
      const { memoryMib } = resourcesOf(stored.kind, core.settings);
      const plan = () =>
        planInstances(model, stored, {
          candidates,
          isLost: (hostname) => this.isOverdue(hostname),
          hasRoom: (hostname) => freeOn(hostname) >= memoryMib,
          newId: () => core.newId(),
        });
      // The free memory is read only if there is something to place.
      if (isDeepStrictEqual(plan(), stored.instances)) continue;
      free ??= new Map(await core.functions.freeMemoryMib());
      const instances = plan();
      if (isDeepStrictEqual(instances, stored.instances)) continue;
      await this.move(stored, instances);
      for (const { host } of instances)
        if (!stored.instances.some((one) => one.host === host))
          free.set(host, freeOn(host) - memoryMib);
      taken.push(...instances.map(({ host }) => host));
      candidates = count();
    }
  }

  /** Binding the ports to the new host is what fences the old one. */
  private async move(from: NetworkFunction, instances: readonly FunctionInstance[]): Promise<void> {
    const { core } = this.parts;
    const isMoved = await core.change(async (tx) => {
      const stored = await core.find(tx, 'function', from.id);
      if (stored === undefined || !isDeepStrictEqual(stored.instances, from.instances))
        return false;
      await core.update(tx, 'function', stored, { instances });
      for (const { host, ports } of instances)
        for (const port of await core.list(tx, 'port', { ids: ports.map(({ id }) => id) }))
          if (port['binding:host_id'] !== host)
            await core.update(tx, 'port', port, { 'binding:host_id': host });
      return true;
    });
    const hosts = instances.flatMap(({ host }) => host || []);
    if (isMoved)
      core.log.info({ kind: from.kind, owner: from.ownerId, hosts }, 'placed a network function');
  }

  private async announce(reported: readonly PlannedInstance[]): Promise<void> {
    const before = this.phases;
    const all = [...(this.model?.function.values() ?? [])].map((stored) => {
      const status = this.status(stored);
      const each = status.instances.map(({ phase, isServing }) => [phase, isServing]);
      return { stored, status, phases: String([status.phase, each]) };
    });
    this.phases = new Map(all.map(({ stored, phases }) => [stored.id, phases]));
    for (const { stored, status, phases } of all) {
      if (before.get(stored.id) !== phases) this.parts.changed();
      else if (!reported.some((one) => one.stored.id === stored.id)) continue;
      try {
        await this.parts.core.functions.hooks.get(stored.kind)?.changed?.(stored, status);
      } catch (error) {
        this.warn("failed to record a network function's state", error);
      }
    }
  }

  private warn(what: string, error: unknown): void {
    this.parts.core.log.warn({ err: error }, `${what}: ${messageOf(error)}`);
  }
}

const noHost =
  'No running host reaches its networks and has enough free memory: ask an operator to check `pileus status` and `pileus host list`';
const lostHost = 'Its host is unreachable: ask an operator to check `pileus status`';
