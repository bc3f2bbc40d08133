/** What every part of the compute service shares. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#cloud/api';
import type { Operations } from '#cloud/operations';
import type { Quotas } from '#cloud/quotas';
import { type UsageSpan, usageOf } from '#cloud/usage';
import { Failure } from '#common';
import type { Hypervisor, MoveProgress } from './drivers/driver.ts';
import { refused } from './failures.ts';
import type { DeploymentsFor, TakeSignal } from './metadata/signals.ts';
import type {
  BootImages,
  DiskEngine,
  HostNetwork,
  Projects,
  ServerPorts,
  ServerVolumes,
  ServiceCalls,
  Standings,
} from './neighbours.ts';
import { quotaDeclarations } from './quotas.ts';
import type { DirectMigration } from './remote/direct-migration.ts';
import type { ComputeSettings } from './settings.ts';
import type { ComputeTables } from './tables.ts';

export type Db = Kysely<ComputeTables>;
export type Tx = Transaction<ComputeTables>;

/** A machine that runs guests. */
export interface ComputeHost {
  readonly name: string;
  readonly hypervisor: Hypervisor;
  /** Absent where there is no network service: guests have no ports then. */
  readonly network?: HostNetwork;
  /** Where guests of this host reach their disks. */
  readonly nbdSocketPath: string;
  /** Its availability zone, unless an aggregate has one. */
  readonly zone?: string | undefined;
  /** Only members have it. False for a guest that ended with its machine, and is therefore restarted. */
  readonly hasShutDown?: (serverId: string) => Promise<boolean>;
  /** Only members have it. */
  readonly direct?: DirectMigration | undefined;
  /** Only bare-metal nodes have it, which take their disk and ports by themselves. Returns whether the server's image is written. */
  readonly deploy?: (serverId: string) => Promise<boolean>;
  readonly space: () => Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;
}

export interface ComputeCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: DiskEngine;
  readonly images: BootImages;
  readonly volumes?: ServerVolumes;
  readonly ports?: ServerPorts;
  readonly services?: ServiceCalls;
  readonly standings: Standings;
  readonly projects: Projects;
  /** What guests tell at the metadata address. */
  readonly takeSignal: TakeSignal;
  /** What others want a guest to be set up with, as JSON; it asks at the metadata address. */
  readonly deploymentsFor?: DeploymentsFor;
  readonly hosts: readonly ComputeHost[];
  readonly settings: ComputeSettings;
  /** Where clients reach consoles: `http://host:port/compute-console`. */
  readonly consoleUrl: string;
}

const connectingMs = 20_000;

export class ComputeCore extends ServiceCore<ComputeTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: DiskEngine;
  readonly images: BootImages;
  readonly volumes: ServerVolumes | undefined;
  readonly ports: ServerPorts | undefined;
  readonly services: ServiceCalls | undefined;
  readonly standings: Standings;
  readonly projects: Projects;
  readonly takeSignal: TakeSignal;
  readonly deploymentsFor: DeploymentsFor | undefined;
  /** Those within reach: they come and go. */
  readonly hosts: Map<string, ComputeHost>;
  /** Members whose lease has expired. Their guests are paused or dead, and rollbacks do not wait for them. */
  readonly fenced = new Set<string>();
  readonly settings: ComputeSettings;
  readonly consoleUrl: string;
  /** How far the servers are that move just now, by operation. */
  readonly moving = new Map<string, MoveProgress>();
  /** Server id → what its guest is told once. */
  readonly passwords = new Map<string, string>();
  private readonly startedMs = this.clock.monotonicMs();

  constructor(options: ComputeCoreOptions) {
    super(options);
    this.operations = options.operations;
    this.quotas = options.quotas;
    this.quotas.add(quotaDeclarations(options.settings));
    this.engine = options.engine;
    this.images = options.images;
    this.volumes = options.volumes;
    this.ports = options.ports;
    this.services = options.services;
    this.standings = options.standings;
    this.projects = options.projects;
    this.takeSignal = options.takeSignal;
    this.deploymentsFor = options.deploymentsFor;
    this.hosts = new Map(options.hosts.map((host) => [host.name, host]));
    this.settings = options.settings;
    this.consoleUrl = options.consoleUrl;
  }

  /** Nobody's quotas or rights are kept: a name instead of an id, say. */
  async checkProject(id: string): Promise<void> {
    if (!(await this.projects.exists(id)))
      throw refused(`Project ID ${id.slice(0, 255)} is not a valid project.`);
  }

  /** The host by this name, as the controller reaches it. */
  host(name: string | null): ComputeHost {
    const host = this.hosts.get(name ?? '');
    if (host !== undefined) return host;
    // Hosts may still be connecting after a failover, and operations have few retries.
    const isEarly = this.clock.monotonicMs() - this.startedMs < connectingMs;
    throw new Failure(
      'unreachable',
      'host-unreachable',
      `Compute host ${name} is unreachable. Check it with pileus host list`,
      isEarly ? { facts: { retryAfterMs: connectingMs / 4 } } : {},
    );
  }

  /** A change that touches a project's quotas; such changes run one at a time. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }

  /** The usage of servers, by id. */
  usageOf(serverIds: readonly string[]): Promise<ReadonlyMap<string, readonly UsageSpan[]>> {
    return usageOf(this.state.db, 'server', serverIds);
  }

  afterCommit(transaction: Tx, run: () => void): void {
    this.state.afterCommit(transaction, run);
  }
}
