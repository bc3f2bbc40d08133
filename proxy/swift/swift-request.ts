/** What the operations of the dialect are given. */
import type { Clock, Logger, ThreadCalls } from '#common';
import type { Container, ObjectService } from '#objects';
import type { AccessRules, Caller } from '../access/caller.ts';
import type { Authenticator } from '../authenticator.ts';
import type { Exchange, Reply } from '../exchange.ts';
import type { ProxySettings } from '../settings.ts';
import type { StoragePolicies } from './containers/storage-policies.ts';
import type { SwiftSettings } from './settings.ts';
import type { Query, SwiftPath } from './swift-path.ts';

export interface SwiftServices {
  /** Where the process has several workers. */
  readonly threads?: ThreadCalls | undefined;
  /** While true, another API node deletes expired objects and deleted accounts. */
  readonly isPaused?: (() => boolean) | undefined;
  readonly objects: ObjectService;
  readonly authenticator: Authenticator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: ProxySettings;
  readonly swift: SwiftSettings;
  readonly rules: AccessRules;
  readonly policies: StoragePolicies;
  /** Names of the stages in the pipeline. */
  readonly offers: ReadonlySet<string>;
}

export interface SwiftRequest {
  readonly exchange: Exchange;
  readonly path: SwiftPath;
  readonly query: Query;
  readonly caller: Caller;
  /** An object's container, once one of the stages has looked it up: the others and the operation go by the same. */
  readonly found: { container?: Container };
  /** Made by one of our own stages on behalf of a request; what such requests may do beyond others. */
  readonly internal?: InternalRights;
}

export interface InternalRights {
  /** Moves a version about: that makes no version again. */
  readonly restoring?: boolean;
  /** Comes from another cluster's container sync, as it was there. */
  readonly synced?: boolean;
  /** Of a DELETE: the ETags that the object may have. With another one the answer is 412. */
  readonly ifMatch?: readonly string[];
}

export interface ContainerRequest extends SwiftRequest {
  readonly path: SwiftPath & { readonly container: string };
}

export interface ObjectRequest extends SwiftRequest {
  readonly path: SwiftPath & { readonly container: string; readonly object: string };
}

export type Operation<R extends SwiftRequest> = (
  request: R,
  services: SwiftServices,
) => Promise<Reply>;

/** What comes behind a stage. */
export type SwiftHandler = (request: SwiftRequest) => Promise<Reply>;

/** One of Swift's middlewares: does its part, or hands the request on. */
export type SwiftStage = (request: SwiftRequest, next: SwiftHandler) => Promise<Reply>;

export function isObjectRequest(request: SwiftRequest): request is ObjectRequest {
  return request.path.object !== undefined;
}

export function isContainerRequest(request: SwiftRequest): request is ContainerRequest {
  return request.path.container !== undefined && request.path.object === undefined;
}

/** The first value of a header as bytes; lists (only set-cookie in Node) do not occur. */
export function headerOf(exchange: Exchange, name: string): string | undefined {
  const value = exchange.headers[name];
  return typeof value === 'string' ? value : undefined;
}
