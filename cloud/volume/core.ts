/** What every part of the volume service shares. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts, type VolumeKeys } from '#cloud/api';
import type { Operations } from '#cloud/operations';
import { type Quotas, unlimited } from '#cloud/quotas';
import type {
  BackupStores,
  Projects,
  VolumeEngine,
  VolumeImages,
  VolumeObjects,
} from './engine.ts';
import type { MirrorLink, VolumeMirrors } from './mirrors/mirror-link.ts';
import { quotaDeclarations, resourceOf } from './quotas.ts';
import type { BackupCatalog } from './recovery/backup-catalog.ts';
import type { VolumeSettings } from './settings.ts';
import type { VolumeTables } from './tables.ts';

export type Db = Kysely<VolumeTables>;
export type Tx = Transaction<VolumeTables>;

export interface VolumeCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly engine: VolumeEngine;
  readonly images: VolumeImages;
  readonly keys: VolumeKeys;
  readonly objects: VolumeObjects;
  readonly backups: BackupStores;
  /** Without it, a restored database cannot find the backups that were made after its own. */
  readonly backupCatalog?: BackupCatalog;
  readonly projects: Projects;
  /** Without it, no volume can be replicated. */
  readonly regions?: MirrorLink | undefined;
  readonly settings: VolumeSettings;
  /** The host that serves volumes, as administrators see it. */
  readonly host: string;
  /** Space on the devices, for whoever looks at pools. */
  readonly space: () => Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;
  /** Where clients of NBD connect. */
  readonly nbd: { readonly host: string; readonly port: number; readonly socketPath: string };
  /** Serves an attachment over iSCSI at NBD's host, for as long as the attachment exists. Idempotent. */
  readonly exportIscsi?: (
    volume: string,
    attachment: string,
  ) => Promise<Record<'iqn' | 'username' | 'password', string> & Record<'port' | 'lun', number>>;
}

export type OnGrown = (volumeId: string, sizeGib: number) => Promise<void>;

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
  /** Told of each volume that has grown, before its growing counts as done: whoever has it attached is to see it. */
  readonly onGrown: OnGrown[] = [];
  readonly regions: MirrorLink | undefined;
  /** Starts the mirrors at its first call. */
  readonly mirrors: () => Promise<VolumeMirrors>;
  private readonly declared = new Set<string>();

  constructor(options: VolumeCoreOptions, mirrors: VolumeCore['mirrors']) {
    super(options);
    this.regions = options.regions;
    this.mirrors = mirrors;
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
  }

  /** Quotas by volume type come with the type: they are without limit until an administrator sets one. */
  declareQuota(name: string): void {
    const resource = resourceOf(name);
    if (this.declared.has(resource)) return;
    this.declared.add(resource);
    this.quotas.add([{ resource, defaultLimit: unlimited }]);
  }

  /** A change that touches a project's quotas; such changes run one at a time. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }
}
