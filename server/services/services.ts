/** Opens the control plane's services in order. A service's module is loaded only when it is opened. */
import { Failure, type Undo } from '#common';
import { type ControlStatus, joinStatus } from '../roles/plane-interfaces.ts';
import type {
  OpenedService,
  OpenService,
  OtherServices,
  Provided,
  ServiceName,
  ServiceParts,
} from './service.ts';

/** Each may use those above it. */
const modules: { readonly [Name in ServiceName]: () => Promise<{ open: OpenService<Name> }> } = {
  'key-manager': () => import('./key-manager.ts'),
  image: () => import('./image.ts'),
  network: () => import('./network.ts'),
  volume: () => import('./volume.ts'),
  compute: () => import('./compute.ts'),
  hosts: () => import('./hosts.ts'),
  metric: () => import('./metric.ts'),
  rating: () => import('./rating.ts'),
  orchestration: () => import('./orchestration.ts'),
  alarming: () => import('./alarming.ts'),
  recovery: () => import('./recovery.ts'),
};

type Joined = 'apis' | 'doors' | 'upgrades' | 'calls' | 'doubtful';

export class Services implements OtherServices {
  private readonly parts: ServiceParts;
  private readonly running = new Map<ServiceName, OpenedService<ServiceName>>();

  constructor(parts: Omit<ServiceParts, 'services' | 'opened'>, opened: Undo) {
    this.parts = { ...parts, services: this, opened };
  }

  async open(): Promise<void> {
    for (const name of Object.keys(modules) as ServiceName[])
      this.running.set(name, await (await modules[name]()).open(this.parts));
  }

  async listen(): Promise<void> {
    for (const service of this.running.values()) await service.listen?.();
  }

  async startWork(): Promise<void> {
    for (const service of this.running.values()) await service.startWork?.();
  }

  find<Name extends ServiceName>(name: Name): Provided[Name] | undefined {
    return this.running.get(name)?.provides as Provided[Name] | undefined;
  }

  get<Name extends ServiceName>(name: Name): Provided[Name] {
    const found = this.find(name);
    if (found !== undefined) return found;
    throw new Failure('busy', 'services-starting', 'The services are still starting');
  }

  /** One table of what all running services have under `key`. */
  joined<Key extends Joined>(key: Key): NonNullable<OpenedService<ServiceName>[Key]> {
    return Object.assign({}, ...[...this.running.values()].map((service) => service[key]));
  }

  async status(): Promise<ControlStatus> {
    const all = [...this.running.values()].map(async (service) => (await service.status?.()) ?? {});
    return joinStatus(await Promise.all(all));
  }
}
