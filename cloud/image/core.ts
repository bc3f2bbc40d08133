/** The image service's shared state and dependencies. */

import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#core/api';
import { ScratchSpace } from '#core/disk-files/scratch-space';
import type { Events } from '#core/journal';
import type { Operations } from '#core/operations';
import type { Quotas } from '#core/quotas';
import type { ImageSettings } from '#core/schemas/image/settings';
import { Digests } from './content/digests.ts';
import type { ContentStore, ImageVolumes, UserObjects } from './content/interfaces.ts';
import type { ImageTables } from './tables.ts';

export type Db = Kysely<ImageTables>;
export type Tx = Transaction<ImageTables>;

export interface CoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly settings: ImageSettings;
  /** Receives image events in the transaction that causes them. */
  readonly events?: Pick<Events, 'emit'>;
  readonly store: ContentStore;
  /** Without it, images get no volumes. */
  readonly volumes?: ImageVolumes;
  /** Lets users' objects become images by reference. Without it they are downloaded. */
  readonly objects?: UserObjects;
  /** A unique name of this process that is stable across restarts. */
  readonly holder: string;
  /** The folder for conversions. No other process may use it. */
  readonly scratch: string;
  readonly prepareContainers?: () => Promise<void>;
}

export class ImageCore extends ServiceCore<ImageTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly settings: ImageSettings;
  readonly store: ContentStore;
  readonly volumes: ImageVolumes | undefined;
  readonly objects: UserObjects | undefined;
  readonly holder: string;
  readonly scratch: ScratchSpace;
  readonly prepareContainers: CoreOptions['prepareContainers'];
  readonly digests = new Digests();
  private readonly events: Pick<Events, 'emit'> | undefined;

  constructor(options: CoreOptions) {
    super(options);
    this.events = options.events;
    this.operations = options.operations;
    this.quotas = options.quotas;
    this.settings = options.settings;
    this.store = options.store;
    this.volumes = options.volumes;
    this.objects = options.objects;
    this.holder = options.holder;
    this.scratch = new ScratchSpace(options.scratch, options.clock);
    this.prepareContainers = options.prepareContainers;
  }

  async emitEvent(
    tx: Tx,
    verb: 'create' | 'update' | 'upload' | 'delete',
    image: { readonly id: string; readonly owner: string | null },
    request?: {
      readonly caller: { readonly userId: string } | undefined;
      readonly requestId: string;
    },
  ): Promise<void> {
    await this.events?.emit(tx, {
      type: `image.${verb}`,
      resource: { type: 'image', id: image.id },
      projectId: image.owner ?? undefined,
      userId: request?.caller?.userId,
      requestId: request?.requestId,
    });
  }
}
