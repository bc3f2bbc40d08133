/** Accounts: always there, empty until used. */
import type { UpdateOptions } from '#cluster';
import type { Container } from '../containers/container-service.ts';
import type { Fields, Page } from '../fields.ts';

export interface Account {
  readonly name: string;
  /** When its first row was written; undefined for an account that was never written to. */
  readonly createdUs: number | undefined;
  readonly metadata: Fields;
  readonly system: Fields;
}

export interface PolicyUsage {
  readonly containers: number;
  readonly objects: number;
  readonly bytes: number;
}

export interface AccountUsage extends PolicyUsage {
  /** By storage policy, of those that the account's containers have. */
  readonly policies: ReadonlyMap<string, PolicyUsage>;
}

export interface ListContainers {
  readonly prefix?: string;
  readonly delimiter?: string;
  readonly marker?: string;
  readonly endMarker?: string;
  readonly reverse?: boolean;
  readonly limit: number;
  /** Also the count and bytes of each container: one more question per container. */
  readonly usage?: boolean;
}

export type ContainerListEntry =
  | {
      readonly prefix?: never;
      readonly name: string;
      readonly createdUs: number;
      readonly modifiedUs: number;
      readonly policy: string;
      /** 0 unless `usage` was asked for. */
      readonly objects: number;
      readonly bytes: number;
    }
  | { readonly prefix: string; readonly name?: never };

export interface AccountService {
  get(account: string): Promise<Account>;
  /** The same from a short-lived cache: changes by this process are seen at once, those of others within `containerCacheMs`. */
  peek(account: string): Account | Promise<Account>;
  /** Exact. It counts every container, so requests use `recentUsage`. */
  usage(account: string): Promise<AccountUsage>;
  /**
   * Exact for `container`, and for all that this process has changed. In an account with many
   * containers, other API nodes' changes to the rest show after the next count in the background.
   */
  recentUsage(account: string, container?: Container): Promise<AccountUsage>;
  countContainers(account: string): Promise<number>;
  update(
    account: string,
    change: (present: Account) => { readonly metadata?: Fields; readonly system?: Fields },
    options?: Pick<UpdateOptions, 'frees'>,
  ): Promise<Account>;
  /** Deletes the account's metadata, if `mayGo` holds for it at that moment. Its containers are not touched. */
  remove(account: string, mayGo: (present: Account) => boolean): Promise<void>;
  listContainers(account: string, request: ListContainers): Promise<Page<ContainerListEntry>>;
}
