/** Accessors for a request's caller, project, path parameters and flags. */
import { commonFailure, failureOf, frameworkFailures } from '../failures.ts';
import type { Caller } from '../routes.ts';
import { parseFlag } from './query-arguments.ts';

export function callerOf<C>(request: { readonly caller: C | undefined }): C {
  if (request.caller === undefined) throw failureOf(frameworkFailures, 'unauthorized');
  return request.caller;
}

export function projectOf(request: { readonly caller: Caller | undefined }): string {
  const { projectId } = callerOf(request);
  if (projectId === undefined) throw commonFailure('project-needed');
  return projectId;
}

export function parameter(
  request: { readonly params: Readonly<Record<string, string>> },
  name: string,
): string {
  const value = request.params[name];
  if (value === undefined) throw failureOf(frameworkFailures, 'route-missing');
  return value;
}

/** Parses a boolean of a body or query; `refuse` builds the error for any other value. */
export function readFlag(value: unknown, absent: boolean, refuse: (word: string) => Error) {
  if (value === undefined || value === null) return absent;
  if (typeof value === 'boolean') return value;
  const word = String(value).toLowerCase();
  const flag = word === '' ? false : parseFlag(word);
  if (flag !== undefined) return flag;
  throw refuse(word.slice(0, 64));
}
