/**
 * The dispatcher of Swift, which every request and subrequest reaches after the stages.
 *
 * 1. The route's target finds what the request addresses, and has the authorizer authorize it.
 * 2. The authorizer checks the route's action, and the actions of the inputs that the request
 *    carries.
 * 3. The handler runs with what the target found, and sees only the declared inputs.
 * 4. The authorizer removes the response headers that the caller may not see.
 *
 * A stage that acts before the handler does, as by queuing an expiry, asks the authorizer first.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { assert } from '#common';
import type { Container, ObjectInfo } from '#objects';
import type { Action } from '../../access/action-table.ts';
import type { Resource } from '../../access/decision.ts';
import { DeclaredInputs, DeclaredNames } from '../../declared-inputs.ts';
import type { Reply } from '../../exchange.ts';
import { authorize, denial, effectOf, isPermitted } from '../access/access.ts';
import { openContainer } from '../containers/open-container.ts';
import type { SwiftRequest, SwiftServices } from '../swift-request.ts';
import {
  type Declaration,
  declarations,
  declaredName,
  findRoute,
  type Guard,
  type Inputs,
  type RouteName,
  routeNames,
} from './declarations.ts';

type Lookup<T> = (name: string) => T | undefined;

function lookupOf<T>(entries: readonly (readonly [string, T])[]): Lookup<T> | undefined {
  if (entries.length === 0) return undefined;
  const whole = new Map(entries);
  const prefixes = entries.flatMap(([name, value]) =>
    name.endsWith('*') ? [{ prefix: name.slice(0, -1), value }] : [],
  );
  return (name) => whole.get(name) ?? prefixes.find(({ prefix }) => name.startsWith(prefix))?.value;
}

const guardsOf = (inputs: Inputs) =>
  lookupOf<Guard>(
    Object.entries(inputs).flatMap(([name, need]) =>
      need === 'none' || 'on' in need ? [] : [[name, need] as const],
    ),
  );

/** A declaration, prepared for lookups. */
function rulesOf(name: RouteName) {
  const { action, headers, parameters, uses = [], shows = {} }: Declaration = declarations[name];
  const needs = [...Object.values(headers), ...Object.values(parameters), ...uses];
  const names = new DeclaredNames(name, Object.keys(headers));
  return {
    action,
    secondary: new Set(
      needs.flatMap((need) => (need !== 'none' && 'on' in need ? need.actions : [])),
    ),
    headers: names,
    checkHeader: (header: string) => names.check(declaredName(header)),
    parameters: new DeclaredNames(name, Object.keys(parameters)),
    headerGuard: guardsOf(headers),
    parameterGuard: guardsOf(parameters),
    shows: lookupOf(Object.entries(shows)),
  };
}

const rulesByRoute = new Map(routeNames.map((name) => [name, rulesOf(name)]));

export class Authorizer<R extends SwiftRequest = SwiftRequest> {
  readonly request: R;
  private readonly rules: ReturnType<typeof rulesOf>;
  /** Undefined until the request is authorized. */
  private dropped: readonly string[] | undefined;
  private resource: Resource;

  constructor(request: R, route = findRoute(request)) {
    const rules = route && rulesByRoute.get(route);
    assert(rules !== undefined, 'only a request with a route is authorized');
    this.request = request;
    this.rules = rules;
    this.resource = { account: request.path.account };
  }

  /** Throws unless the caller has the actions of the route and of the request's inputs. */
  authorize(bucket: Container | undefined, info?: ObjectInfo): void {
    const { caller, path, exchange, query } = this.request;
    const { action, headerGuard, parameterGuard } = this.rules;
    const object = path.object === undefined ? undefined : { key: path.object, info };
    this.resource = { account: path.account, bucket, object };
    authorize(caller, action, this.resource);
    if (parameterGuard !== undefined)
      for (const [name, value] of query) this.admits(parameterGuard(name), value);
    const dropped: string[] = [];
    if (headerGuard !== undefined)
      for (const name in exchange.headers)
        if (!this.admits(headerGuard(declaredName(name)), exchange.headers[name]))
          dropped.push(name);
    this.dropped = dropped;
  }

  /** False for an input that is dropped. */
  private admits(guard: Guard | undefined, value: unknown): boolean {
    if (guard === undefined || (guard.unlessEmpty === true && value === '')) return true;
    const { caller, path } = this.request;
    for (const action of guard.actions) {
      const effect = effectOf(caller, action, this.resource);
      if (effect === 'none' && guard.isDropped === true) return false;
      if (effect !== 'allow') throw denial(caller, path.account);
    }
    return true;
  }

  /** For an object that the request or the stored data names. The route must declare the action. */
  authorizeOther(action: Action, bucket: Container, object: Resource['object']): void {
    assert(this.rules.secondary.has(action), 'a route declares its actions on other objects');
    authorize(this.request.caller, action, { account: bucket.account, bucket, object });
  }

  /** The request as the handler sees it. */
  view(): R {
    const { request, rules, dropped } = this;
    assert(dropped !== undefined, 'a request is authorized before its handler runs');
    const { exchange } = request;
    // The guards saw only `headers`, so a line of `rawHeaders` must be among them.
    const isShown = (name: string) =>
      rules.headers.has(declaredName(name)) && name in exchange.headers && !dropped.includes(name);
    const headers: IncomingHttpHeaders = {};
    for (const name in exchange.headers) if (isShown(name)) headers[name] = exchange.headers[name];
    const rawHeaders: string[] = [];
    for (let at = 0; at < exchange.rawHeaders.length; at += 2) {
      const name = exchange.rawHeaders[at] ?? '';
      if (isShown(name.toLowerCase())) rawHeaders.push(name, exchange.rawHeaders[at + 1] ?? '');
    }
    return {
      ...request,
      exchange: { ...exchange, headers, rawHeaders, checkHeader: rules.checkHeader },
      query: new DeclaredInputs(request.query, rules.parameters),
    };
  }

  shown(reply: Reply): Reply {
    const { shows } = this.rules;
    if (shows === undefined) return reply;
    const headers = Object.entries(reply.headers).filter(([name]) => {
      const action = shows(name.toLowerCase());
      return action === undefined || isPermitted(this.request.caller, action, this.resource);
    });
    return { ...reply, headers: Object.fromEntries(headers) };
  }
}

/** Authorizes a request for a container or an object, as its dispatch will. */
export async function preauthorize(
  request: SwiftRequest,
  services: SwiftServices,
): Promise<Container> {
  const { account, container: name = '' } = request.path;
  const container = await openContainer(request, services, account, name);
  new Authorizer(request).authorize(container);
  return container;
}
