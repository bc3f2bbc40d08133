/** The dependencies of S3's dispatcher, and the part of them that handlers get. */

import type { Clock, Logger, Random } from '#common';
import type { Container, ContainerService, ObjectService } from '#objects';
import type { AccessRules } from '../access/caller.ts';
import type { NameSources } from '../access/names/find-holders.ts';
import type { OpenId, Owner, OwnerQuery } from '../authenticator.ts';
import type { Exchange } from '../exchange.ts';
import type { Directory } from './access/check-principals.ts';
import type { Accounts } from './iam/accounts.ts';
import type { KeyUses } from './iam/key-uses.ts';
import type { OpenIdProvider } from './minio/openid-providers.ts';
import type { Notifier } from './notify/notifier.ts';
import type { TargetAdmin } from './notify/targets/target-admin.ts';
import type { ForeignStores } from './replication/foreign-stores.ts';
import type { S3Address } from './request/address.ts';
import type { Caller, S3Reply, S3Request } from './request/request.ts';
import type { S3Settings } from './settings.ts';
import type { AuthenticateOptions } from './sigv4/authenticated.ts';

export interface S3Services {
  /** This service cannot look up a bucket: a handler gets its bucket from the dispatcher. */
  readonly objects: Omit<ObjectService, 'containers'> & {
    readonly containers: Pick<ContainerService, 'list' | 'listVersions'>;
  };
  readonly buckets: {
    readonly update: ContainerService['update'];
    delete(bucket: Container): Promise<void>;
  };
  readonly settings: S3Settings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** For verifying the signatures of POST forms. */
  readonly proving: AuthenticateOptions;
  readonly notifier: Notifier;
  readonly targetAdmin?: TargetAdmin | undefined;
  readonly foreignStores?: ForeignStores | undefined;
  readonly symlinkHopsMax?: number | undefined;
  readonly accessRules?: AccessRules | undefined;
  /** Undefined if IAM is disabled. */
  readonly accounts: Accounts | undefined;
  readonly keyUses: KeyUses;
  readonly openId: OpenId | undefined;
  readonly openIdProviders: readonly OpenIdProvider[];
  /** For `mc admin info`. The time is monotonic. */
  readonly version: string;
  readonly startedMs: number;
  readonly directory: Directory;
  readonly nameSources: NameSources;
  readonly findOwner: (query: OwnerQuery) => Promise<Owner | undefined>;
}

export interface DispatchServices extends S3Services {
  readonly objects: ObjectService;
  readonly isProjectOpen: (id: string) => Promise<boolean>;
}

/** Takes a request that is authenticated, but not yet authorized. */
export type Dispatch = (request: S3Request, services: DispatchServices) => Promise<S3Reply>;

/** A handler. `subject` is what its route's target found and authorized. */
export type Operation<Subject = Container> = (
  request: S3Request,
  services: S3Services,
  subject: Subject,
) => Promise<S3Reply>;

/** Only the requests that the process makes itself, for tasks and SFTP, have a delegation. */
export interface S3Exchange extends Exchange {
  readonly delegation?: Delegation;
}

/** A request whose caller is known, and whose operation authorizes itself. */
export interface Delegation {
  readonly caller: Caller;
  /** The bucket's, if it is known. */
  readonly account?: string;
  readonly address: S3Address;
  readonly query: ReadonlyMap<string, string>;
  readonly operation: string;
  readonly run: Dispatch;
}
