/** The state and dependencies shared by the compute service. */
import type { Kysely, Transaction } from 'kysely';
import { Failure, KeyedLocks } from '#common';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Operations } from '#core/operations';
import type { Quotas } from '#core/quotas';
import type { ComputeSettings } from '#core/schemas/compute/settings';
import { type UsageSpan, usageOf } from '#core/usage';
import type { Hypervisor, MoveProgress } from './drivers/driver.ts';
import { refused } from './failures.ts';
import type { DeploymentSource, SignalHandler } from './metadata/signals.ts';
import type {
  AuthorizationChecks,
  BootImages,
  DiskEngine,
  HostNetwork,
  Projects,
  ServerPorts,
  ServerVolumes,
  ServiceCalls,
} from './neighbours.ts';
import { quotaDeclarations } from './quota-declarations.ts';
import type { DirectMigration } from './remote/direct-migration.ts';
import type { ComputeTables } from './tables.ts';

export type Db = Kysely<ComputeTables>;
export type Tx = Transaction<ComputeTables>;

export interface ComputeHost {
  readonly name: string;
  readonly hypervisor: Hypervisor;
  /** Absent without a network service, in which case guests have no ports. */
  readonly network?: HostNetwork;
  readonly nbdSocketPath: string;
  /** Where other machines reach it. */
  readonly address?: string | undefined;
  /** Its availability zone, unless an aggregate has one. */
  readonly zone?: string | undefined;
  /** False for a guest that ended with its machine, and must be restarted. Not for bare metal. */
  readonly hasShutDown?: (serverId: string) => Promise<boolean | 'host-stopping'>;
  /** Members only. */
  readonly direct?: DirectMigration | undefined;
  /**
   * Bare-metal nodes only; they set up their own disk and ports. True once the image is written.
   */
  readonly deploy?: (serverId: string) => Promise<boolean>;
  readonly space: () => Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;
}

/** What each host's network functions may use, by host name. */
type FunctionUsage = () => ReadonlyMap<
  string,
  { readonly memoryMib: number; readonly vcpus: number }
>;

export interface ComputeCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: DiskEngine;
  readonly images: BootImages;
  readonly volumes?: ServerVolumes;
  readonly ports?: ServerPorts;
  readonly services?: ServiceCalls;
  readonly standings: AuthorizationChecks;
  readonly projects: Projects;
  readonly takeSignal: SignalHandler;
  /** Software deployments as JSON, which guests poll from the metadata service. */
  readonly deploymentsFor?: DeploymentSource;
  readonly hosts: readonly ComputeHost[];
  readonly functionUsage?: FunctionUsage;
  readonly settings: ComputeSettings;
  /** The consoles' base URL: `http://host:port/compute-console`. */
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
  readonly standings: AuthorizationChecks;
  readonly projects: Projects;
  readonly takeSignal: SignalHandler;
  readonly deploymentsFor: DeploymentSource | undefined;
  readonly functionUsage: FunctionUsage | undefined;
  readonly hosts: Map<string, ComputeHost>;
  /** Members with an expired lease. Their guests are paused or dead, so rollbacks skip them. */
  readonly fenced = new Set<string>();
  readonly settings: ComputeSettings;
  readonly consoleUrl: string;
  /** The progress of running migrations, by operation ID. */
  readonly moving = new Map<string, MoveProgress>();
  /** Server ID → the admin password for its guest's next start. */
  readonly passwords = new Map<string, string>();
  /** See `server-queue.ts`. The API's admission control bounds the waiting requests. */
  readonly serverQueues = new KeyedLocks();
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
    this.functionUsage = options.functionUsage;
    this.hosts = new Map(options.hosts.map((host) => [host.name, host]));
    this.settings = options.settings;
    this.consoleUrl = options.consoleUrl;
  }

  /** Prevents storing quotas or access for an unknown project, such as a name given as an ID. */
  async checkProject(id: string): Promise<void> {
    if (!(await this.projects.exists(id)))
      throw refused(`Project ID ${id.slice(0, 255)} is not a valid project.`);
  }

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

  /** A transaction that affects a project's quotas. Such transactions are serialized. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }

  usageOf(serverIds: readonly string[]): Promise<ReadonlyMap<string, readonly UsageSpan[]>> {
    return usageOf(this.state.db, 'server', serverIds);
  }
}
