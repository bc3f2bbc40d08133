/** Masks secrets in failure reasons, which are stored unencrypted and outlive the revision. */

import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { secretsOf } from '../resource-runtime/secrets.ts';
import { withChange } from '../resource-runtime/state.ts';
import { masked } from '../stack-model/masked.ts';
import type { StackView } from '../stack-model/view.ts';
import { isLimit } from '../template/problem.ts';
import type { ResourceActionResult } from './act.ts';
import type { Decision } from './decision.ts';

export async function withMaskedFailures(view: StackView, acted: readonly ResourceActionResult[]) {
  const changes = acted.filter(({ changed }) => changed).map(({ resource }) => resource);
  const shown = await maskedReasons(view, failuresOf(changes));
  return acted.map((one) =>
    one.changed ? { ...one, resource: reworded(one.resource, shown) } : one,
  );
}

export async function maskedDecision(view: StackView, decision: Decision): Promise<Decision> {
  const { records, failure } = decision;
  const own = failure === undefined ? [] : [failure];
  const shown = await maskedReasons(view, [...failuresOf(records), ...own]);
  return {
    ...decision,
    records: records.map((resource) => reworded(resource, shown)),
    failure: failure && shown.get(failure),
  };
}

const failuresOf = (records: readonly ResourceRecord[]): string[] =>
  records.filter(({ status }) => status === 'FAILED').map(({ row }) => row.reason);

function reworded(resource: ResourceRecord, shown: ReadonlyMap<string, string>): ResourceRecord {
  const reason = shown.get(resource.row.reason) ?? resource.row.reason;
  return reason === resource.row.reason ? resource : withChange(resource, { reason });
}

async function maskedReasons(view: StackView, reasons: readonly string[]) {
  const shown = reasons.length === 0 ? [] : await withoutSecrets(view, reasons);
  return new Map(reasons.map((reason, at) => [reason, shown[at] ?? '']));
}

/** The failure is recorded and rolled back even if its reason cannot be shown. */
async function withoutSecrets(view: StackView, reasons: readonly string[]) {
  try {
    return await masked(view, await secretsOf(view.core, view.stack, { which: 'all' }), reasons);
  } catch (error) {
    if (!isLimit(error)) throw error;
    return reasons.map(() => 'The reason is not shown: the stack is too large to mask its secrets');
  }
}
