/** The request type and dependencies of Swift operations. */
import type { Clock, Logger, ThreadCalls, WorkObservers } from '#common';
import type { AuditSink } from '#common/audit/audit-record';
import type {
  Container,
  ContainerService,
  ObjectService,
  QuotaClaim,
  StoredObject,
} from '#objects';
import type { AccessRules, Caller } from '../access/caller.ts';
import { freeTicket, type Ticket } from '../admission/ticket.ts';
import type { Authenticator } from '../authenticator.ts';
import type { Exchange, Reply } from '../exchange.ts';
import type { ProxySettings } from '../settings.ts';
import type { SiteOrigins } from '../sites/site-origins.ts';
import type { StoragePolicies } from './containers/storage-policies.ts';
import type { SwiftSettings } from './settings.ts';
import type { Query, SwiftPath } from './swift-path.ts';

export interface SwiftServices {
  /** Set if the process has several workers. */
  readonly threads?: ThreadCalls | undefined;
  /** While true, another API node deletes expired objects and deleted accounts. */
  readonly isPaused?: (() => boolean) | undefined;
  readonly audit?: AuditSink | undefined;
  /** Absent without a listener. */
  readonly sites?: SiteOrigins | undefined;
  readonly objects: ObjectService;
  readonly authenticator: Authenticator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly settings: ProxySettings;
  readonly swift: SwiftSettings;
  readonly rules: AccessRules;
  readonly policies: StoragePolicies;
  readonly offers: ReadonlySet<string>;
}

/**
 * What a handler gets. A handler cannot look up a container, and gets its container from the
 * dispatcher.
 */
export interface OperationServices extends Omit<SwiftServices, 'objects'> {
  readonly objects: Omit<ObjectService, 'containers'> & {
    readonly containers: Pick<ContainerService, 'list' | 'listVersions' | 'holdings' | 'usage'>;
  };
}

export interface SwiftRequest {
  readonly exchange: Exchange;
  readonly path: SwiftPath;
  readonly query: Query;
  readonly caller: Caller;
  /** The object's container and a PUT's claim, which all stages and the operation share. */
  readonly found: {
    container?: Container;
    quota?: QuotaClaim;
    /** The object whose own bytes a GET has read, or a copy's PUT is given. */
    object?: StoredObject;
  };
  /** Set for subrequests: their additional rights. */
  readonly internal?: InternalRights;
}

export interface InternalRights {
  /** The request moves a version, and must not archive another. */
  readonly restoring?: boolean;
  /** The request comes from another cluster's container sync. */
  readonly synced?: boolean;
  /** The ETags that a DELETE expects. Any other ETag gives 412. */
  readonly ifMatch?: readonly string[];
}

export interface ContainerRequest extends SwiftRequest {
  readonly path: SwiftPath & { readonly container: string };
}

export interface ObjectRequest extends SwiftRequest {
  readonly path: SwiftPath & { readonly container: string; readonly object: string };
}

/** A handler. `subject` is what its route's target found and authorized. */
export type Operation<R extends SwiftRequest, Subject = void> = (
  request: R,
  services: OperationServices,
  subject: Subject,
) => Promise<Reply>;

export type SwiftHandler = (request: SwiftRequest) => Promise<Reply>;

export type SwiftStage = (request: SwiftRequest, next: SwiftHandler) => Promise<Reply>;

export function isObjectRequest(request: SwiftRequest): request is ObjectRequest {
  return request.path.object !== undefined;
}

export function isContainerRequest(request: SwiftRequest): request is ContainerRequest {
  return request.path.container !== undefined && request.path.object === undefined;
}

export const ticketOf = ({ exchange }: SwiftRequest): Ticket => exchange.ticket ?? freeTicket;

/** The first value of a header as bytes; lists (only set-cookie in Node) do not occur. */
export function headerOf(exchange: Exchange, name: string): string | undefined {
  exchange.checkHeader?.(name);
  const value = exchange.headers[name];
  return typeof value === 'string' ? value : undefined;
}
