/**
 * The dispatcher of S3. For each request:
 *
 * 1. The route's target finds what the request addresses, and has the authorizer authorize it.
 * 2. The authorizer checks the route's actions, and the actions of the inputs that the request
 *    carries.
 * 3. The handler runs with what the target found, within the memory budget, and sees only the
 *    declared inputs.
 * 4. The authorizer removes the response headers that the caller may not see.
 */

import { isFailure } from '#common';
import type { Container, ObjectInfo } from '#objects';
import { loadAccountState } from '../../access/account-state.ts';
import type { Action } from '../../access/action-table.ts';
import { DeclaredInputs, DeclaredNames } from '../../declared-inputs.ts';
import { accountNumber } from '../access/account-number.ts';
import { refuseEndedLink } from '../access/ended-link.ts';
import { ownerId } from '../access/owner-id.ts';
import { s3Principal } from '../access/s3-principal.ts';
import type { Dispatch, DispatchServices, Operation } from '../context.ts';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import { onlyParameters } from '../request/query.ts';
import type { S3Reply, S3Request } from '../request/request.ts';
import {
  actionOn,
  actionsOf,
  type Declaration,
  type Guard,
  type Inputs,
  isGuard,
  type Situation,
} from './declaration.ts';
import { Permit, type PermitObject } from './permit.ts';
import { runHandler } from './run-handler.ts';

/** Finds and authorizes what a handler works on. */
export type Target<T> = (authorizer: Authorizer) => Promise<T>;

export interface Served {
  readonly declaration: Declaration;
  readonly run: Dispatch;
}

/** The only way to run a handler. */
export function serve<T>(
  declaration: Declaration,
  target: Target<T>,
  handler: Operation<T>,
): Served {
  let route: Rules | undefined;
  return {
    declaration,
    run: async (request, services) => {
      route ??= rulesOf(declaration);
      const authorizer = new Authorizer(request, route, services);
      const subject = await target(authorizer);
      const handle = () => handler(authorizer.view(), services, subject);
      return authorizer.shown(await runHandler({ declaration, request, services }, handle));
    },
  };
}

/** A declaration, prepared for lookups. */
interface Rules {
  readonly declaration: Declaration;
  readonly actions: ReadonlySet<Action>;
  readonly headers: DeclaredNames;
  readonly parameters: DeclaredNames;
  readonly fields: DeclaredNames;
  readonly guards: readonly GuardedInput[];
  readonly guarded: readonly string[];
  readonly shows: readonly (readonly [header: string, action: Action])[];
  readonly takesVersion: boolean;
}

interface GuardedInput {
  readonly place: 'header' | 'parameter' | 'form field';
  readonly name: string;
  readonly guard: Guard;
}

/** For locations and notifications. */
const everywhere = ['host', 'user-agent'];

function rulesOf(declaration: Declaration): Rules {
  const { actions, headers, parameters, fields = {}, shows = {} } = declaration;
  const route = `the route for ${actions[0]}`;
  const guardsOf = (place: GuardedInput['place'], inputs: Inputs) =>
    Object.entries(inputs).flatMap(([name, guard]) =>
      isGuard(guard) ? [{ place, name, guard }] : [],
    );
  const guards = [
    ...guardsOf('form field', fields),
    ...guardsOf('header', headers),
    ...guardsOf('parameter', parameters),
  ];
  return {
    declaration,
    actions: actionsOf(declaration),
    headers: new DeclaredNames(route, [...everywhere, ...Object.keys(headers)]),
    parameters: new DeclaredNames(route, Object.keys(parameters)),
    fields: new DeclaredNames(route, Object.keys(fields)),
    guards,
    guarded: guards.map(({ name }) => name),
    shows: Object.entries(shows),
    takesVersion: parameters.versionId === 'version',
  };
}

const noFields: ReadonlyMap<string, string> = new Map();
const nothing: readonly string[] = [];

export class Authorizer {
  readonly services: DispatchServices;
  permit: Permit;
  private readonly rules: Rules;
  private fields = noFields;
  /** Until the request is authorized, its handler would see no guarded input. */
  private withheld: readonly string[];
  private container: Container | undefined;
  private object: PermitObject | undefined;

  constructor(request: S3Request, rules: Rules, services: DispatchServices) {
    this.services = services;
    this.rules = rules;
    this.permit = new Permit(request, rules.actions);
    this.withheld = rules.guarded;
  }

  /** The request as it was sent. */
  get request(): S3Request {
    return this.permit.request;
  }

  /** Undefined also if the route takes no version ID. */
  get versionId(): string | undefined {
    return this.rules.takesVersion ? this.request.query.get('versionId') : undefined;
  }

  /** The first action that the route requires. */
  get action(): Action | undefined {
    const [action] = this.rules.declaration.actions;
    return action && actionOn(action, this.versionId);
  }

  /** Adds what the body says, before the request is authorized. */
  amend(changes: Partial<S3Request>, fields = noFields): void {
    this.permit = new Permit({ ...this.request, ...changes }, this.rules.actions);
    this.fields = fields;
  }

  /** For one of the keys of a bulk request, which is authorized like a request of its own. */
  part(changes: Partial<Omit<S3Request, 'caller'>>): Authorizer {
    return new Authorizer({ ...this.request, ...changes }, this.rules, this.services);
  }

  /**
   * The bucket is not yet authorized. The lookup is synchronous if the caller's own bucket is
   * cached.
   */
  findBucket(): Container | Promise<Container> {
    const { request } = this;
    checkVersionIdText(this.versionId);
    const owner = request.head.headers.get('x-amz-expected-bucket-owner');
    return findBucket(this, request.bucket, owner);
  }

  /** Throws unless the caller has the actions of the route and of the request's inputs. */
  authorize(container: Container | undefined, info?: ObjectInfo): void {
    const { request, permit, versionId } = this;
    const { declaration, guards } = this.rules;
    const { key } = request;
    const object = key === '' ? undefined : { key, info, isNew: declaration.creates === true };
    for (const action of declaration.actions)
      if (!permit.may(actionOn(action, versionId), container, object)) {
        const message = declaration.refusal?.(action, request.bucket);
        throw new S3Failure('AccessDenied', message === undefined ? {} : { message });
      }
    this.container = container;
    this.object = object;
    this.withheld =
      guards.length === 0
        ? nothing
        : this.checkInputs({ caller: request.caller, container, versionId });
  }

  /** Returns the names of the inputs to ignore. */
  private checkInputs(situation: Situation): readonly string[] {
    const { head, query } = this.request;
    const sent = { header: head.headers, parameter: query, 'form field': this.fields };
    const ignored: string[] = [];
    for (const { place, name, guard } of this.rules.guards) {
      const value = sent[place].get(name);
      if (value === undefined || guard.when?.holds(value, situation) === false) continue;
      const lacking = guard.actions.find(
        (action) => !this.permit.may(action, this.container, this.object),
      );
      if (lacking === undefined) continue;
      const outcome = guard.otherwise?.(situation) ?? lacksAction(`The ${place} ${name}`, lacking);
      if (outcome !== 'ignore') throw outcome;
      ignored.push(name);
    }
    return ignored;
  }

  /** The request as the handler sees it. */
  view(): S3Request {
    const { request, rules, withheld } = this;
    const { method, path, headers } = request.head;
    const query = new DeclaredInputs(request.query, rules.parameters, withheld);
    const head = {
      method,
      path,
      query: query.size === 0 ? '' : onlyParameters(request.head.query, query.keys()),
      headers: new DeclaredInputs(headers, rules.headers, withheld),
    };
    return { ...request, head, query };
  }

  viewOfFields(): ReadonlyMap<string, string> {
    return new DeclaredInputs(this.fields, this.rules.fields, this.withheld);
  }

  shown(reply: S3Reply): S3Reply {
    let { headers } = reply;
    for (const [name, action] of this.rules.shows) {
      if (headers[name] === undefined) continue;
      const { container, object, permit, versionId } = this;
      const needed = actionOn(action, versionId);
      if (container !== undefined && permit.maySee(needed, container, object)) continue;
      const { [name]: _, ...others } = headers;
      headers = others;
    }
    return headers === reply.headers ? reply : { ...reply, headers };
  }
}

/** `what` begins a sentence. */
export function lacksAction(what: string, action: Action): S3Failure {
  return new S3Failure('AccessDenied', {
    message: `${what} requires ${action}. Allow that action for the caller, or change the request.`,
  });
}

/**
 * The bucket is not yet authorized. `expectedOwner` is the project that the client names, if any.
 */
export function findBucket(
  { request, services }: Pick<Authorizer, 'request' | 'services'>,
  name: string,
  expectedOwner: string | undefined,
): Container | Promise<Container> {
  const { containers } = services.objects;
  const account = request.caller?.account;
  const cached = account === undefined ? undefined : containers.findCached(account, name);
  if (cached !== undefined) return addressed(cached, request, expectedOwner);
  return containers.resolve(name, account).then(
    async (container) => {
      await loadAccountState(s3Principal(request).caller, container.account, services);
      return addressed(container, request, expectedOwner);
    },
    (error: unknown) => {
      if (!isFailure(error, 'missing') && !isFailure(error, 'invalid')) throw error;
      throw new S3Failure(couldBeBucket.test(name) ? 'NoSuchBucket' : 'InvalidBucketName', {
        details: { BucketName: name },
        cause: error,
      });
    },
  );
}

/** Includes legacy bucket names. Swift containers may have other names. */
const couldBeBucket = /^[A-Za-z0-9][A-Za-z0-9._-]{2,254}$/;

function addressed(container: Container, request: S3Request, expected: string | undefined) {
  if (container.name === request.bucket) request.trace.container ??= container;
  refuseEndedLink(request, container);
  if (expected === undefined) return container;
  const owner = ownerId(container.account);
  if (expected !== owner && expected !== accountNumber(owner)) throw new S3Failure('AccessDenied');
  return container;
}

function checkVersionIdText(versionId: string | undefined): void {
  if (versionId === undefined) return;
  if (versionId === '')
    throw invalidArgument('versionId', '', 'Version id cannot be the empty string');
  // A malformed version ID is an invalid argument, not a missing version.
  if (!/^(null|[\w.-]{16,1024})$/.test(versionId))
    throw invalidArgument('versionId', versionId, 'Invalid version id specified');
}
