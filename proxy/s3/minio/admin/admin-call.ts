/** The declaration and the input of an admin operation, and the lookups that several share. */

import type { Static, TSchema } from 'typebox';
import type { Container } from '#objects';
import type { AdminAction } from '../../../access/action-table.ts';
import type { S3Services } from '../../context.ts';
import type { Accounts } from '../../iam/accounts.ts';
import type { EntityStore } from '../../iam/entity-store.ts';
import type { Grounds } from '../../iam/sharing-records.ts';
import type { Group, User } from '../../iam/store.ts';
import type { Caller } from '../../request/request.ts';
import { AdminFailure, invalidArgument } from './admin-failure.ts';

/** A call before it is authorized. */
export interface AdminInput {
  readonly nowMs: number;
  readonly host: string | undefined;
  readonly services: S3Services;
  readonly accounts: Accounts;
  readonly caller: Caller;
  readonly account: string;
  /** Empty if it is absent. The operation must declare it. */
  parameter(name: string): string;
  /** The values of a parameter that may be repeated. */
  values(name: string): string[];
  text(): Promise<string>;
  json<Schema extends TSchema>(schema: Schema): Promise<Static<Schema>>;
  /** Adds to the audit record. */
  audit(resourceName: string, details?: Readonly<Record<string, string | undefined>>): void;
}

export interface AdminCall extends AdminInput {
  /** What allowed the call, for a key that it creates. */
  readonly grounds: Grounds;
  /** The bucket of the caller's project that the parameter `bucket` names. */
  bucket(): Promise<Container>;
}

/** A call that does one of two things. */
export interface AdminChoice {
  readonly either: readonly [AdminAction, AdminAction];
  isSecond(call: AdminInput): boolean | Promise<boolean>;
}

export interface AdminOperation {
  readonly name: string;
  readonly action: AdminAction | AdminChoice;
  /** The action that each parameter also needs, if its value is `true`. */
  readonly parameters: Readonly<Record<string, AdminAction | 'none'>>;
  /** Whether the call is about the caller's own user or keys, for which it needs no Allow. */
  isOwn?(call: AdminInput): boolean | Promise<boolean>;
  /** The operation concerns all projects, so the caller must also administer the cloud. */
  readonly isOfCloud?: true;
  /**
   * The type of resource that the operation changes, and the parameter that names the resource.
   * Absent for a read.
   */
  readonly changes?: readonly [type: string, parameter?: string];
  readonly encrypts?: 'request' | 'response' | 'both';
  /** The status of a response without a body; 200 by default. */
  readonly status?: number;
  /** The headers of a response without a body. */
  readonly headers?: Readonly<Record<string, string>>;
  /** `run` returns the text of the response. */
  readonly isText?: true;
  /** Returns the JSON of the response. */
  run(call: AdminCall): Promise<unknown>;
}

/** Parameters that need no action. */
export const plain = (...names: readonly string[]): AdminOperation['parameters'] =>
  Object.fromEntries(names.map((name) => [name, 'none']));

/** By `METHOD PATH`. */
export type AdminOperations = Readonly<Record<string, AdminOperation>>;

/** MinIO's names are case-sensitive and IAM's are not, so `Ann` must not stand for `ann`. */
export async function findExact<E extends User | Group>(
  entities: EntityStore<E>,
  account: string,
  name: string,
): Promise<E | undefined> {
  const entity = await entities.find(account, name);
  return entity?.name === name ? entity : undefined;
}

export const noSuchUser = (name: string) =>
  new AdminFailure('XMinioAdminNoSuchUser', `The specified user does not exist: ${name}`);

export async function getUser({ accounts, account }: AdminCall, name: string): Promise<User> {
  const user = await findExact(accounts.store.users, account, name);
  if (user === undefined) throw noSuchUser(name);
  return user;
}

export async function getGroup({ accounts, account }: AdminCall, name: string): Promise<Group> {
  const group = await findExact(accounts.store.groups, account, name);
  if (group !== undefined) return group;
  throw new AdminFailure('XMinioAdminNoSuchGroup', `The specified group does not exist: ${name}`);
}

/** Creates the entity unless it exists, also if a concurrent request was faster. */
export async function ensureEntity<E extends User | Group>(
  entities: EntityStore<E>,
  account: string,
  fresh: E,
): Promise<E> {
  const entity = await entities.findOrCreate(account, fresh.name, fresh);
  checkSameCase(entity.name, fresh.name);
  return entity;
}

export function checkSameCase(present: string, name: string): void {
  if (present !== name)
    throw invalidArgument(`${name} differs from ${present} only in case. Choose another name.`);
}

export function newHolder(
  { accounts, nowMs: createdMs }: AdminCall,
  prefix: string,
  name: string,
): Group {
  return { name, id: accounts.newId(prefix), path: '/', createdMs, policies: {}, attached: [] };
}

export function isDisabled(status: string): boolean {
  if (status === 'enabled' || status === 'disabled') return status === 'disabled';
  throw invalidArgument('The status must be enabled or disabled.');
}

export const statusOf = ({ disabled }: User | Group) => (disabled ? 'disabled' : 'enabled');

export const timeOf = (ms: number): string => new Date(ms).toISOString();
