/** Computes a report's charges under a request budget, in a pool thread if there are many. */

import { Budget, type RepeatableTask, runInlineFirst } from '#common';
import { callerOf, tenantOf } from '#core/api';
import type { Request } from './caller.ts';
import type { BillingCore, CostQuery, Grouping } from './core.ts';
import type { Charge } from './money/charge.ts';
import {
  chargeOf,
  type Filters,
  type PlainCharge,
  priceUsage,
  type RatingQuery,
  type UsageSource,
} from './money/report-thread.ts';

export interface ChargeQuery extends Pick<CostQuery, 'projectId' | 'fromUs' | 'toUs'> {
  /** Replaces the stored price books. */
  readonly books?: RatingQuery['books'];
  readonly label?: Grouping;
  readonly filters?: Filters;
}

const task: RepeatableTask<RatingQuery, readonly PlainCharge[], UsageSource> = {
  module: new URL('./money/report-thread.ts', import.meta.url),
  name: 'priceUsage',
  run: priceUsage,
  inlineMax: { values: 15_000, bytes: 4 * 2 ** 20 },
};

/** One unit is about a microsecond: a span with three price lines costs about 25. */
const limits = { valuesMax: 5_000_000, processorMsMax: 10_000 };
/** Administrators report on all projects. */
const operatorFactor = 10;

export function reportBudget(request: Pick<Request, 'may'>): Budget {
  const factor = request.may('context_is_admin') ? operatorFactor : 1;
  return new Budget({
    subject: 'The report',
    remedy: 'Ask for a shorter period.',
    bytesMax: 128 * 2 ** 20,
    valuesMax: factor * limits.valuesMax,
    processorMsMax: factor * limits.processorMsMax,
  });
}

/** The period is cut off at the current time. */
export async function reportedCharges(
  core: BillingCore,
  request: Pick<Request, 'caller' | 'may'>,
  { projectId, fromUs, toUs, books, label, filters = new Map() }: ChargeQuery,
  budget = reportBudget(request),
): Promise<readonly Charge[]> {
  const period = { fromUs, toUs: Math.min(toUs, core.nowUs()) };
  const question = { books: books ?? (await core.priceBooks()), period, filters };
  const host: UsageSource = {
    spans: (limit, after) => core.spans({ ...period, projectId, label, limit, after }),
  };
  const options = { project: tenantOf(callerOf(request)), budget, host };
  return (await runInlineFirst(core.pool, task, question, options)).map(chargeOf);
}
