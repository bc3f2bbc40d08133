/** The control plane's services, described without loading their code. */
import type { ServiceSet } from '#membership/endpoints';
import type { OpenService, ServiceName } from './service.ts';

export interface ServiceEntry<Name extends ServiceName = ServiceName> {
  load(): Promise<{ open: OpenService<Name> }>;
  /**
   * Services without which this service is not opened. It may use any other service through `find`
   * and `get`.
   */
  readonly needs?: readonly ServiceName[];
  /** The service also runs with `--only storage`. */
  readonly inStorage?: true;
  /** Path prefixes on the API port. */
  readonly paths?: readonly string[];
  /** Sections of `policy.yaml`. */
  readonly policies?: readonly string[];
  /** Calls of the control socket. */
  readonly calls?: readonly string[];
}

const named = (prefix: string, ...verbs: string[]) => verbs.map((verb) => `${prefix}-${verb}`);

/** In the order of opening. */
export const serviceTable: { readonly [Name in ServiceName]: ServiceEntry<Name> } = {
  'key-manager': {
    load: () => import('./key-manager.ts'),
    // The key manager keeps the keys of encrypted volumes.
    inStorage: true,
    paths: ['/key-manager'],
    policies: ['secret'],
  },
  image: {
    load: () => import('./image.ts'),
    paths: ['/image'],
    policies: ['image'],
    calls: named('image', 'list', 'create'),
  },
  'host-registry': { load: () => import('./host-registry.ts') },
  network: {
    load: () => import('./network.ts'),
    needs: ['host-registry'],
    paths: ['/network'],
    policies: ['network'],
    calls: ['network-status'],
  },
  'load-balancer': {
    load: () => import('./load-balancer.ts'),
    needs: ['network'],
    paths: ['/load-balancer'],
    policies: ['balancer'],
  },
  volume: {
    load: () => import('./volume.ts'),
    inStorage: true,
    paths: ['/volume'],
    policies: ['volume'],
    calls: [
      ...named('volume', 'create', 'list', 'show', 'delete', 'clone', 'revert', 'extend', 'set'),
      ...named('volume', 'deleted-list', 'undelete'),
      ...named('volume', 'snapshot', 'snapshots', 'snapshot-delete', 'backup', 'restore'),
      ...named('volume', 'backup-list', 'backup-verify', 'backup-delete', 'backup-prune'),
      ...named('volume', 'attach', 'attachments', 'detach', 'export', 'adopt', 'clear-export-list'),
      ...named('volume', 'release'),
      'tenant-volume-list',
      ...named('share', 'create', 'list', 'show', 'set', 'delete'),
      'server-disk-list',
    ],
  },
  compute: {
    load: () => import('./compute.ts'),
    needs: ['image', 'host-registry', 'network', 'volume'],
    paths: ['/compute', '/placement', '/compute-console'],
    policies: ['compute', 'placement'],
    calls: ['stop-guests'],
  },
  baremetal: {
    load: () => import('./baremetal.ts'),
    needs: ['image', 'network', 'compute'],
    paths: ['/baremetal'],
    policies: ['baremetal'],
  },
  hosts: { load: () => import('./hosts.ts'), inStorage: true },
  'host-sessions': {
    load: () => import('./host-sessions.ts'),
    calls: [...named('host', 'certified', 'certificate', 'add', 'list', 'remove'), 'maintain-host'],
  },
  monitors: { load: () => import('./monitors.ts') },
  metric: { load: () => import('./metric.ts'), paths: ['/metric'], policies: ['metering'] },
  rating: { load: () => import('./rating.ts'), paths: ['/rating'], policies: ['billing'] },
  alarming: {
    load: () => import('./alarming.ts'),
    needs: ['metric'],
    paths: ['/alarming'],
    policies: ['alarm'],
  },
  orchestration: {
    load: () => import('./orchestration.ts'),
    // A stack whose resources could not be reached would fail and roll back.
    needs: [
      'key-manager',
      'image',
      'network',
      'volume',
      'compute',
      'metric',
      'alarming',
      'load-balancer',
    ],
    paths: ['/orchestration'],
    policies: ['orchestration'],
    calls: named('stack', 'plan', 'files', 'replay', 'explain'),
  },
  recovery: {
    load: () => import('./recovery.ts'),
    inStorage: true,
    calls: named('recovery', 'list', 'repair', 'release', 'cancel', 'adopt', 'delete', 'finish'),
  },
  dashboard: { load: () => import('./dashboard.ts'), inStorage: true },
};

export const serviceNames = Object.keys(serviceTable) as ServiceName[];

export const isEnabled = (name: ServiceName, only: ServiceSet): boolean =>
  only === 'all' || serviceTable[name].inStorage === true;
