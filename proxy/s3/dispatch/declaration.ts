/** What a route of S3 declares: its actions, and the action that each of its inputs needs. */
import type { Container } from '#objects';
import type { Action } from '../../access/action-table.ts';
import type { S3Failure } from '../reply/s3-failure.ts';
import type { Caller } from '../request/request.ts';

export interface Situation {
  readonly caller: Caller | undefined;
  /** Undefined while the bucket is being created. */
  readonly container: Container | undefined;
  readonly versionId: string | undefined;
}

/** An input that is a second operation. */
export interface Guard {
  readonly actions: readonly Action[];
  /** The values that need the actions, and the same in words. By default all do. */
  readonly when?: {
    readonly text: string;
    holds(value: string, situation: Situation): boolean;
  };
  /** By default the request is refused. `ignore` hides the input from the handler instead. */
  readonly otherwise?: (situation: Situation) => S3Failure | 'ignore';
}

/** Actions on something other than what the path names. The route's target checks them. */
export interface Secondary {
  readonly actions: readonly Action[];
  /** Such as `the source`. */
  readonly on: string;
  /** The request needs no Allow of these actions, but fails on a Deny. */
  readonly unlessDenied?: true;
}

/** With `version`, the route needs the actions for versions in place of the plain actions. */
export type Need = 'none' | 'version' | Guard | Secondary;

/** By lowercase name. A name that ends with `*` is a prefix, and cannot have a guard. */
export type Inputs = Readonly<Record<string, Need>>;

export interface Declaration {
  /** The caller needs all of these actions. */
  readonly actions: readonly [Action, ...Action[]];
  readonly headers: Inputs;
  readonly parameters: Inputs;
  /** The inputs of a form. Its other fields count as the headers of the same names. */
  readonly fields?: Inputs;
  /** What the request's document, or the stored data, may lead to. */
  readonly uses?: readonly Secondary[];
  /** Response headers, which only a caller with the action gets. */
  readonly shows?: Readonly<Record<string, Action>>;
  /** The request creates the object, so the inputs describe a new object. */
  readonly creates?: true;
  /** The route is a listing, and this parameter limits its entries. */
  readonly pageSize?: string;
  /** The reply is an object's content, and not a document. */
  readonly returnsObject?: true;
  /** Replaces the message of a refusal. */
  readonly refusal?: (action: Action, bucket: string) => string;
}

const versionActions: ReadonlyMap<Action, Action> = new Map([
  ['s3:GetObject', 's3:GetObjectVersion'],
  ['s3:GetObjectAcl', 's3:GetObjectVersionAcl'],
  ['s3:GetObjectAttributes', 's3:GetObjectVersionAttributes'],
  ['s3:GetObjectTagging', 's3:GetObjectVersionTagging'],
  ['s3:PutObjectAcl', 's3:PutObjectVersionAcl'],
  ['s3:PutObjectTagging', 's3:PutObjectVersionTagging'],
  ['s3:DeleteObject', 's3:DeleteObjectVersion'],
  ['s3:DeleteObjectTagging', 's3:DeleteObjectVersionTagging'],
]);

/** The action that a request with this version ID needs. Some actions cover both cases. */
export function actionOn(action: Action, versionId: string | undefined): Action {
  return versionId === undefined ? action : (versionActions.get(action) ?? action);
}

export const isGuard = (need: Need): need is Guard => typeof need === 'object' && !('on' in need);

/** Every action that the route can ask about. */
export function actionsOf(declaration: Declaration): ReadonlySet<Action> {
  const { actions, headers, parameters, fields = {}, uses = [], shows = {} } = declaration;
  const needs = [...[headers, parameters, fields].flatMap(Object.values<Need>), ...uses];
  const own = [...actions, ...Object.values(shows)];
  return new Set([
    ...own,
    ...(needs.includes('version') ? own.map((action) => actionOn(action, 'any')) : []),
    ...needs.flatMap((need) => (typeof need === 'string' ? [] : need.actions)),
  ]);
}

/** Inputs that need no action. */
export const plain = (...names: readonly string[]): Inputs =>
  Object.fromEntries(names.map((name) => [name, 'none']));
