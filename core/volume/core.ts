/** The volume service's shared state and dependencies. */
import { ServiceCore, type ServiceParts, type VolumeKeys } from '#core/api';
import type { Operations } from '#core/operations';
import { type Quotas, unlimited } from '#core/quotas';
import type { AnyTransaction } from '#core/state';
import type { Tx } from './database.ts';
import type {
  BackupStores,
  Projects,
  Users,
  VolumeEngine,
  VolumeImages,
  VolumeObjects,
} from './engine.ts';
import type { ExportListeners } from './exports/listeners.ts';
import type { MirrorLink, VolumeMirrors } from './mirrors/mirror-link.ts';
import { quotaDeclarations, resourceOf } from './quota-declarations.ts';
import type { BackupCatalog } from './recovery/backup-catalog.ts';
import type { VolumeSettings } from './settings.ts';
import { type ShareAccess, SharePublisher } from './shares/publisher.ts';
import type { VolumeTables } from './tables.ts';

export interface VolumeCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: VolumeEngine;
  readonly images: VolumeImages;
  readonly keys: VolumeKeys;
  readonly objects: VolumeObjects;
  readonly backups: BackupStores;
  /**
   * Without the catalog, a restored database cannot find the backups that are newer than itself.
   */
  readonly backupCatalog?: BackupCatalog;
  readonly projects: Projects;
  /** Without this link, no volume can be replicated. */
  readonly regions?: MirrorLink | undefined;
  readonly users: Users;
  /** Without it, no machine serves shares. */
  readonly shares?: ShareAccess;
  /** The servers of this cloud that have the volume as a disk. */
  readonly serversOf: (
    volumeId: string,
    transaction?: AnyTransaction,
  ) => Promise<readonly { readonly id: string; readonly state: string }[]>;
  readonly settings: VolumeSettings;
  /** The host that serves volumes, as administrators see it. */
  readonly host: string;
  /** The devices' capacity, for the pool statistics. */
  readonly space: () => Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;
  readonly nbd: {
    readonly host: string;
    readonly port: number;
    readonly socketPath: string;
    readonly listeners: ExportListeners;
  };
  /** Serves an attachment over iSCSI at NBD's host until it is deleted. Idempotent. */
  readonly exportIscsi?: (
    volume: string,
    attachment: string,
  ) => Promise<Record<'iqn' | 'username' | 'password', string> & Record<'port' | 'lun', number>>;
}

/** The size is a fraction after `pileus volume extend` to less than a whole GiB. */
export type OnGrown = (volumeId: string, sizeGib: number) => Promise<void>;

const noServers: ShareAccess = { smbPort: 0, nfsPort: 0, serve: async () => [] };

export class VolumeCore extends ServiceCore<VolumeTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: VolumeEngine;
  readonly images: VolumeImages;
  readonly keys: VolumeKeys;
  readonly objects: VolumeObjects;
  readonly backups: BackupStores;
  readonly backupCatalog: BackupCatalog | undefined;
  readonly projects: Projects;
  readonly settings: VolumeSettings;
  readonly host: string;
  readonly nbd: VolumeCoreOptions['nbd'];
  readonly exportIscsi: VolumeCoreOptions['exportIscsi'];
  readonly space: VolumeCoreOptions['space'];
  readonly users: Users;
  readonly serversOf: VolumeCoreOptions['serversOf'];
  /** Called before an extension completes, so that attached guests see the new size. */
  readonly onGrown: OnGrown[] = [];
  /** Called when a deletion or a schedule may have changed what `kept-data.ts` counts. */
  readonly onKeptChange: ((projectId: string) => void)[] = [];
  /** Called when a snapshot schedule has been set. */
  readonly onScheduled: (() => void)[] = [];
  readonly regions: MirrorLink | undefined;
  /** Starts the mirrors at its first call. */
  readonly mirrors: () => Promise<VolumeMirrors>;
  readonly shares: SharePublisher;
  private readonly declared = new Set<string>();

  constructor(options: VolumeCoreOptions, mirrors: VolumeCore['mirrors']) {
    super(options);
    this.regions = options.regions;
    this.mirrors = mirrors;
    this.shares = new SharePublisher(this, options.shares ?? noServers);
    this.operations = options.operations;
    this.quotas = options.quotas;
    this.engine = options.engine;
    this.quotas.add(quotaDeclarations(options.settings));
    for (const { resource } of this.quotas.declared()) this.declared.add(resource);
    this.images = options.images;
    this.keys = options.keys;
    this.objects = options.objects;
    this.backups = options.backups;
    this.backupCatalog = options.backupCatalog;
    this.projects = options.projects;
    this.settings = options.settings;
    this.host = options.host;
    this.nbd = options.nbd;
    this.exportIscsi = options.exportIscsi;
    this.space = options.space;
    this.users = options.users;
    this.serversOf = options.serversOf;
  }

  /** A volume type's quotas are unlimited until an administrator sets them. */
  declareQuota(name: string): void {
    const resource = resourceOf(name);
    if (this.declared.has(resource)) return;
    this.declared.add(resource);
    this.quotas.add([{ resource, defaultLimit: unlimited }]);
  }

  /** A transaction that affects a project's quotas. These run one at a time per project. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }
}
