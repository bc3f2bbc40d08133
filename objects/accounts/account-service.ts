/** The account interface. Every account exists, and is empty until it is used. */
import type { UpdateOptions } from '#quorum';
import type { Container, Holdings } from '../containers/container-service.ts';
import type { Fields, Page } from '../fields.ts';

export interface Account {
  readonly name: string;
  /** Undefined for an account that was never written to. */
  readonly createdUs: number | undefined;
  readonly metadata: Fields;
  readonly system: Fields;
}

export interface PolicyUsage extends Holdings {
  readonly containers: number;
}

export interface AccountUsage extends PolicyUsage {
  /** Usage by storage policy, for the policies of the account's containers. */
  readonly policies: ReadonlyMap<string, PolicyUsage>;
}

export interface ListContainers {
  readonly prefix?: string;
  readonly delimiter?: string;
  readonly marker?: string;
  readonly endMarker?: string;
  readonly reverse?: boolean;
  readonly limit: number;
  /** Adds each container's object count and the bytes of its `Holdings`. */
  readonly usage?: boolean;
}

export type ContainerListEntry =
  | {
      readonly prefix?: never;
      readonly name: string;
      readonly createdUs: number;
      readonly modifiedUs: number;
      readonly policy: string;
      /** 0 unless `usage` was requested. */
      readonly objects: number;
      readonly bytes: number;
    }
  | { readonly prefix: string; readonly name?: never };

export interface AccountService {
  get(account: string): Promise<Account>;
  /** The cached account. Changes by other processes appear within `containerCacheMs`. */
  peek(account: string): Account | Promise<Account>;
  /** The exact usage. This counts every container, so requests use `recentUsage`. */
  usage(account: string): Promise<AccountUsage>;
  /**
   * The usage is exact for `container` and for this process's changes. In a large account, other
   * API nodes' changes appear after the next background count.
   */
  recentUsage(account: string, container?: Container): Promise<AccountUsage>;
  countContainers(account: string): Promise<number>;
  update(
    account: string,
    change: (present: Account) => { readonly metadata?: Fields; readonly system?: Fields },
    options?: Pick<UpdateOptions, 'frees'>,
  ): Promise<Account>;
  /** Deletes the account's metadata if `mayGo` holds atomically. Containers are not touched. */
  remove(account: string, mayGo: (present: Account) => boolean): Promise<void>;
  listContainers(account: string, request: ListContainers): Promise<Page<ContainerListEntry>>;
}
