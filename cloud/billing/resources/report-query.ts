/** Query parameters of reports: periods, pages and filters. */

import { parseIsoTime } from '#common';
import { parseFlag } from '#core/api';
import { usageKinds } from '#core/usage';
import type { Request } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { monthStartUs, type Period } from '../money/charge.ts';
import { factNames } from '../money/facts.ts';
import type { ChargeQuery } from '../report.ts';

/** Undefined means all projects, which only operators may request. */
export function requestedProject({
  query,
  caller,
}: Pick<Request, 'query' | 'caller'>): string | undefined {
  const text = query.get('all_tenants') || 'false';
  const isAll = parseFlag(text);
  if (isAll === undefined)
    throw invalid(`all_tenants must be true or false, not ${text.slice(0, 64)}`);
  return isAll ? undefined : query.get('tenant_id') || caller?.projectId;
}

/** The policy target of `?project_id=`, which defaults to the caller's project. */
export const ofProject = ({ query, caller }: Pick<Request, 'query' | 'caller'>) => ({
  project_id: query.get('project_id') ?? caller?.projectId,
});

/** Starts at the beginning of the current month by default. */
export function periodOf(core: BillingCore, { query }: Pick<Request, 'query'>): Period {
  const time = (name: string, usual: number) => {
    const text = query.get(name);
    if (text === null || text === '') return usual;
    const us = parseIsoTime(text);
    if (us === undefined)
      throw invalid(
        `Invalid time in ${name}: ${text.slice(0, 64)}. Use the form 2026-12-01T00:00:00`,
      );
    return us;
  };
  const nowUs = core.nowUs();
  const fromUs = time('begin', monthStartUs(nowUs));
  const toUs = time('end', monthStartUs(nowUs, 1));
  if (fromUs > toUs) throw invalid('The report period is invalid. Set end to a time after begin');
  return { fromUs, toUs };
}

export function wholeNumberOf(
  { query }: Pick<Request, 'query'>,
  name: string,
  usual: number,
): number {
  const text = query.get(name) || String(usual);
  if (!/^\d{1,9}$/.test(text)) throw invalid(`${name} must be a whole number`);
  return Number(text);
}

export const pageOf = (request: Pick<Request, 'query'>) => ({
  offset: wholeNumberOf(request, 'offset', 0),
  limit: Math.min(wholeNumberOf(request, 'limit', 100), 1_000),
});

export const listOf = ({ query }: Pick<Request, 'query'>, name: string): readonly string[] =>
  query
    .getAll(name)
    .flatMap((text) => text.split(','))
    .filter((one) => one !== '');

const usageFilters = [...new Set(['project_id', 'type', 'id', ...usageKinds.flatMap(factNames)])];

/** `filters=type:server,project_id:…`. Values of one name are ORed; members see their project. */
export function filtersOf(
  request: Request,
  known: readonly string[] = usageFilters,
): Pick<ChargeQuery, 'projectId' | 'filters'> {
  const filters = new Map<string, Set<string>>();
  for (const part of listOf(request, 'filters')) {
    const [, name = '', value = ''] = /^([^:]*):(.*)$/s.exec(part) ?? [];
    if (!known.includes(name))
      throw invalid(
        `Unknown filter ${part.slice(0, 64)}: write NAME:VALUE, with one of ${known.join(', ')}`,
      );
    filters.set(name, (filters.get(name) ?? new Set()).add(value));
  }
  if (!request.may('context_is_admin'))
    filters.set('project_id', new Set([request.caller?.projectId ?? '']));
  const [projectId, ...more] = filters.get('project_id') ?? [];
  return { projectId: more.length === 0 ? projectId : undefined, filters };
}
