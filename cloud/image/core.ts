/** What every part of the image service shares. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#cloud/api';
import type { Operations } from '#cloud/operations';
import type { Quotas } from '#cloud/quotas';
import type { AnyTransaction } from '#cloud/state';
import { Digests } from './content/digests.ts';
import type { ContentStore, ImageVolumes, UserObjects } from './content/interfaces.ts';
import type { ImageSettings } from './settings.ts';
import type { ImageTables } from './tables.ts';

export type Db = Kysely<ImageTables>;
export type Tx = Transaction<ImageTables>;

/** What the service needs of the cloud's event feed. */
export interface EventSink {
  emit(
    transaction: AnyTransaction,
    event: {
      readonly type: string;
      readonly resource: { readonly type: string; readonly id: string };
      readonly projectId?: string | undefined;
      readonly userId?: string | undefined;
      readonly requestId?: string | undefined;
      readonly payload?: Readonly<Record<string, unknown>>;
    },
  ): Promise<void>;
}

export interface CoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly settings: ImageSettings;
  /** Told of what happens to images, in the transaction in which it does. */
  readonly events?: EventSink;
  /** Where image bytes are kept. */
  readonly store: ContentStore;
  /** Makes volumes of images; without it images stay files. */
  readonly volumes?: ImageVolumes;
  /** Whose objects can become images without a copy; without it their bytes come like any others. */
  readonly objects?: UserObjects;
  /** A name of this process that stays the same over restarts, and of no other process. */
  readonly holder: string;
  /** Where images are stored while they are converted; of this process alone. */
  readonly scratch: string;
  /** Installs the programs that container images need. */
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
  readonly scratch: string;
  readonly prepareContainers: CoreOptions['prepareContainers'];
  readonly digests = new Digests();
  private readonly events: EventSink | undefined;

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
    this.scratch = options.scratch;
    this.prepareContainers = options.prepareContainers;
  }

  /** Tells the event feed what a request, or the program itself, did to an image. */
  async tell(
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
