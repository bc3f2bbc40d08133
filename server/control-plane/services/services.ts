/**
 * Opens the control plane's services in order, and loads each module only then. A service that
 * fails to start is closed and its workflows are withdrawn, so its stored operations stay
 * unchanged. Services that depend on the failed service are not opened; all other services start as
 * usual.
 */

import assert from 'node:assert/strict';
import { isFailure, messageOf } from '#common';
import type { UnavailableService } from '#core/api';
import type { ApiServer } from '#core/identity';
import type { CloudServiceStatus } from '#membership/status/cloud-status';
import { outageText, publicOutageText } from '#membership/status/service-problems';
import { about, type ControlStatus, joinStatus } from '#membership/status/status-parts';
import type { ControlHandler } from '#wire/operator/protocol';
import type { ControlCalls } from '../../interfaces/plane-interfaces.ts';
import { dispatch } from '../../operator/dispatch.ts';
import {
  disabledOutage,
  failedOutage,
  type Outage,
  outageFailure,
  servicesStarting,
  waitingOutage,
} from './outages.ts';
import type {
  OpenedService,
  OtherServices,
  ServiceExports,
  ServiceName,
  ServiceParts,
} from './service.ts';
import { isEnabled, serviceNames, serviceTable } from './service-table.ts';

type Joined = 'apis' | 'rawHandlers' | 'upgrades' | 'doubtful';

/** `openstack volume create` fails without these versions. */
const imageVersions = (url: string) => [
  { id: 'v2.0', status: 'CURRENT', links: [{ rel: 'self', href: `${url}/v2/` }] },
];

export class Services implements OtherServices {
  private readonly parts: Omit<ServiceParts, 'opened'>;
  private readonly opened: AsyncDisposableStack;
  private readonly running = new Map<ServiceName, OpenedService<ServiceName>>();
  private readonly outages = new Map<ServiceName, Outage>();
  private readonly workFaults: string[] = [];

  constructor(parts: Omit<ServiceParts, 'services' | 'opened'>, opened: AsyncDisposableStack) {
    this.parts = { ...parts, services: this };
    this.opened = opened;
    for (const name of serviceNames)
      if (!isEnabled(name, parts.only)) this.outages.set(name, disabledOutage(name));
  }

  async open(): Promise<void> {
    for (const name of serviceNames) {
      if (this.outages.has(name)) continue;
      const [needed] = (serviceTable[name].needs ?? []).flatMap(
        (one) => this.outages.get(one) ?? [],
      );
      if (needed === undefined) await this.attempt(name, (own) => this.openOne(name, own));
      else this.outages.set(name, waitingOutage(name, needed));
    }
  }

  private async openOne(name: ServiceName, own: AsyncDisposableStack): Promise<void> {
    const { operations, policies } = this.parts.core;
    const entry = serviceTable[name];
    const before = operations.workflowNames();
    try {
      const service = await (await entry.load()).open({ ...this.parts, opened: own });
      for (const api of Object.values(service.apis ?? {}))
        api.policy.with(policies[api.name] ?? {});
      for (const call of Object.keys(service.calls ?? {}))
        assert(entry.calls?.includes(call), `the call ${call} is missing in service-table.ts`);
      this.running.set(name, service);
    } catch (error) {
      operations.remove(operations.workflowNames().filter((one) => !before.includes(one)));
      throw error;
    }
  }

  /**
   * Invariant: no service depends on a service with its own port, since such a service can still
   * fail here.
   */
  async listenBeforeApi(): Promise<void> {
    for (const [name, { listen }] of this.running)
      if (listen?.beforeApi !== undefined) await this.attempt(name, listen.beforeApi);
  }

  async listenAfterApi(api: ApiServer): Promise<void> {
    for (const [name, { listen }] of this.running) {
      const step = listen?.afterApi;
      if (step !== undefined) await this.attempt(name, (own) => step(own, api));
    }
  }

  private async attempt(
    name: ServiceName,
    step: (own: AsyncDisposableStack) => Promise<void>,
  ): Promise<void> {
    const { log } = this.parts.context;
    const own = new AsyncDisposableStack();
    this.opened.use(own);
    try {
      await step(own);
    } catch (error) {
      const outage = failedOutage(name, error);
      this.running.delete(name);
      this.outages.set(name, outage);
      log.error({ err: error, service: name }, outageText(outage));
      await own.disposeAsync().catch((closing: unknown) => {
        log.error({ err: closing, service: name }, 'a failed service could not be closed');
      });
    }
  }

  /** A service whose background work fails to start keeps its API. */
  async startWork(): Promise<void> {
    for (const [name, service] of this.running) {
      try {
        await service.startWork?.();
      } catch (error) {
        const { cause, remedy } = failedOutage(name, error);
        this.parts.context.log.error({ err: error, service: name }, messageOf(error));
        this.workFaults.push(
          `the background work of service ${name} failed to start: ${cause}. Remedy: ${remedy}`,
        );
      }
    }
  }

  isEnabled(name: ServiceName): boolean {
    return isEnabled(name, this.parts.only);
  }

  find<Name extends ServiceName>(name: Name): ServiceExports[Name] | undefined {
    return this.running.get(name)?.provides as ServiceExports[Name] | undefined;
  }

  get<Name extends ServiceName>(name: Name): ServiceExports[Name] {
    return this.runningOne(name).provides as ServiceExports[Name];
  }

  private runningOne(name: ServiceName): OpenedService<ServiceName> {
    const service = this.running.get(name);
    if (service !== undefined) return service;
    const outage = this.outages.get(name);
    throw outage === undefined ? servicesStarting() : outageFailure(outage);
  }

  /** Merges the tables under `key` of all running services. */
  joined<Key extends Joined>(key: Key): NonNullable<OpenedService<ServiceName>[Key]> {
    return Object.assign({}, ...[...this.running.values()].map((service) => service[key]));
  }

  /** The calls of all services. The calls of a service that is not running fail with the reason. */
  calls(): ControlCalls {
    const calls: Record<string, ControlHandler> = {};
    for (const name of serviceNames)
      for (const call of serviceTable[name].calls ?? [])
        calls[call] = async (args, report) =>
          dispatch(this.runningOne(name).calls ?? {}, call, args, report);
    return calls;
  }

  /** The API's responses for services that are not running, by path prefix. */
  unavailable(): Record<string, UnavailableService> {
    const all: Record<string, UnavailableService> = {};
    for (const [name, outage] of this.outages)
      for (const path of serviceTable[name].paths ?? [])
        all[path] = {
          // Not 404: a client would conclude that its resources have been deleted.
          status: outage.state === 'disabled' ? 501 : 503,
          message: `The ${outageText(outage)}`,
          publicMessage: `The ${publicOutageText(outage)}`,
          policies: serviceTable[name].policies ?? [],
          ...(name === 'image' && { versions: imageVersions(this.parts.data.endpoints.image) }),
        };
    return all;
  }

  lines(): CloudServiceStatus[] {
    return serviceNames.map((name) => this.outages.get(name) ?? { name, state: 'running' });
  }

  async status(): Promise<ControlStatus> {
    const all = [...this.running].map(async ([name, service]): Promise<Partial<ControlStatus>> => {
      try {
        return about('service', (await service.status?.()) ?? {}, name);
      } catch (error) {
        // Storage works without the database, so its status must still be reported.
        if (!isFailure(error, 'unreachable')) throw error;
        const outages = [`service ${name} cannot report its status: ${error.sentence}`];
        return about('service', { outages }, name);
      }
    });
    const own = about('service', { services: this.lines(), faults: this.workFaults });
    return joinStatus([own, ...(await Promise.all(all))]);
  }
}
