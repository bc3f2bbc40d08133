/** The handler and the target of each route that `dispatch/declarations.ts` declares. */

import { assert } from '#common';
import type { Container } from '#objects';
import type { Reply } from '../exchange.ts';
import { deleteAccount, getAccount, postAccount, putAccount } from './accounts/accounts.ts';
import { allowedMethods } from './allowed-methods.ts';
import {
  deleteContainer,
  getContainer,
  listVersions,
  postContainer,
  putContainer,
} from './containers/containers.ts';
import { Authorizer } from './dispatch/authorizer.ts';
import { findRoute, type RouteName } from './dispatch/declarations.ts';
import { onNewObject, onObject } from './dispatch/find-object.ts';
import {
  onAccount,
  onContainer,
  onDeletion,
  onNewAccount,
  onSettings,
  type Target,
} from './dispatch/targets.ts';
import { deleteObject, postObject } from './objects/change-object.ts';
import { getObject } from './objects/get-object.ts';
import { putObject } from './objects/put-object.ts';
import { page } from './refusal.ts';
import {
  isContainerRequest,
  isObjectRequest,
  type ObjectRequest,
  type Operation,
  type SwiftRequest,
  type SwiftServices,
} from './swift-request.ts';

type Served = (request: SwiftRequest, services: SwiftServices, route: RouteName) => Promise<Reply>;

/** The only way to run a handler. */
const serving =
  <R extends SwiftRequest>(isOfLevel: (request: SwiftRequest) => request is R) =>
  <T>(target: Target<R, T>, handler: Operation<R, T>): Served =>
  async (request, services, route) => {
    assert(isOfLevel(request), 'a route is declared for the level that its handler serves');
    const authorizer = new Authorizer(request, route);
    const subject = await target(authorizer, services);
    return authorizer.shown(await handler(authorizer.view(), services, subject));
  };

const account = serving((request): request is SwiftRequest => request.path.container === undefined);
const container = serving(isContainerRequest);
const object = serving(isObjectRequest);
const onKey: Target<ObjectRequest, Container> = onContainer;

const routes: Readonly<Record<RouteName, Served>> = {
  GetAccount: account(onAccount, getAccount),
  PostAccount: account(onAccount, postAccount),
  PutAccount: account(onNewAccount, putAccount),
  DeleteAccount: account(onAccount, deleteAccount),
  ListVersions: container(onContainer, listVersions),
  GetContainer: container(onContainer, getContainer),
  PutContainer: container(onSettings, putContainer),
  PostContainer: container(onSettings, postContainer),
  DeleteContainer: container(onDeletion, deleteContainer),
  GetObject: object(onObject, getObject),
  PutObject: object(onNewObject, putObject),
  PostObject: object(onKey, postObject),
  DeleteObject: object(onKey, deleteObject),
};

export async function dispatch(request: SwiftRequest, services: SwiftServices): Promise<Reply> {
  const route = findRoute(request);
  const { trace, method } = request.exchange;
  // Subrequests share the trace, and may come first.
  if (method === trace?.method && request.path.object === trace.object) trace.operation ??= route;
  if (route !== undefined) return await routes[route](request, services, route);
  const headers = { Allow: allowedMethods(request, services) };
  return request.exchange.method === 'OPTIONS'
    ? { status: 200, headers, body: '' }
    : page(405, headers);
}
