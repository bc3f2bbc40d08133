/** The key manager's shared state and dependencies. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Operations } from '#core/operations';
import type { Quotas } from '#core/quotas';
import { type DataKeys, PayloadCipher } from './encryption.ts';
import { quotaDeclarations } from './quota-declarations.ts';
import type { SecretSettings } from './settings.ts';
import type { SecretTables } from './tables.ts';

export interface KeyCopy {
  readonly key: Buffer;
  readonly projectId: string;
}

/** Stores the copies, encrypted with the cluster's secret. */
export interface KeyCopies {
  find(id: string): Promise<KeyCopy | undefined>;
  put(id: string, copy: KeyCopy): Promise<void>;
  delete(id: string): Promise<void>;
}

export type Db = Kysely<SecretTables>;
export type Tx = Transaction<SecretTables>;

/** The project of each stored disk or image that needs the key, or null if that is unknown. */
export type KeyUsers = (keyId: string) => Promise<readonly (string | null)[]>;

export interface SecretCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly dataKeys: DataKeys;
  readonly keyCopies: KeyCopies;
  readonly settings: SecretSettings;
  /** Undefined without block storage. */
  readonly keyUsers?: KeyUsers | undefined;
}

export class SecretCore extends ServiceCore<SecretTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly cipher: PayloadCipher;
  readonly keyCopies: KeyCopies;
  readonly settings: SecretSettings;
  readonly keyUsers: KeyUsers;

  constructor(options: SecretCoreOptions) {
    super(options);
    this.operations = options.operations;
    this.quotas = options.quotas;
    this.quotas.add(quotaDeclarations(options.settings));
    this.cipher = new PayloadCipher(options.dataKeys, options.random);
    this.keyCopies = options.keyCopies;
    this.settings = options.settings;
    this.keyUsers = options.keyUsers ?? (async () => []);
  }

  /** A transaction that affects a project's quotas. These run one at a time per project. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }
}
