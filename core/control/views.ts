/** Query parsing and time formatting for the control API. */

import { Failure, parseIsoTime } from '#common';
import { isBadInput } from '#common/input/bad-input';
import { parseDate } from '#common/input/times';
import { type ApiRequest, type Caller, invalidPage } from '#core/api';

export function timeOf(us: number | undefined): string | null {
  return us === undefined ? null : new Date(us / 1000).toISOString();
}

/** In microseconds. An ISO time without a zone is in UTC. Fails `page-invalid`. */
export function timeIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  try {
    return parseIsoTime(text) ?? parseDate(text) * 1000;
  } catch (error) {
    if (!isBadInput(error)) throw error;
    throw invalidPage(`${name} must be a time such as 2026-01-31T12:00:00Z.`);
  }
}

export function limitIn(query: URLSearchParams, usual: number, max: number): number {
  const text = query.get('limit') ?? String(usual);
  if (/^\d{1,9}$/.test(text) && Number(text) > 0) return Math.min(Number(text), max);
  throw invalidPage('limit must be a whole number.');
}

/** The caller's project, or undefined for an authorized `all_projects` request. */
export function scopeOf(request: ApiRequest<Caller, unknown>, rule: string): string | undefined {
  const isRequested = /^(1|true|yes)$/i.test(request.query.get('all_projects') ?? '');
  const { projectId } = request.caller ?? {};
  if (!isRequested && projectId !== undefined) return projectId;
  if (request.may(rule)) return undefined;
  throw new Failure(
    'denied',
    'forbidden-action',
    'Policy denies access to other projects. Use an admin token',
    { facts: { action: rule } },
  );
}
