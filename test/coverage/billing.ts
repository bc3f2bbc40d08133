/** API coverage of the billing service: CloudKitty's operations and our own. */

import type { BillingCaller } from '../../cloud/billing/caller.ts';
import type { Route } from '../../core/api/index.ts';

const refused = /module_config|^(PUT .*modules|POST \/v2\/dataframes)/;
const own = /price_books|invoices|estimates|budgets|customers|credits/;
const limits: Readonly<Record<string, string>> = {
  'GET /v1/report/summary': 'groups by `tenant_id` and `res_type`; others are refused (400)',
  'GET /v2/summary':
    'groups by `project_id`, `type`, and either `id` or one `label:NAME`; other groupings and `custom_fields` are refused (501)',
};

export function billingRows(routes: readonly Route<BillingCaller>[]): string[][] {
  return routes
    .map(({ method, path, policy }) => {
      const operation = `${method} ${path}`;
      if (refused.test(operation))
        return [`\`${operation}\``, 'refused', '501: prices are defined in price books'];
      const note = own.test(path) ? 'Pileus’s own' : limits[operation];
      return [`\`${operation}\``, 'works', `\`${policy}\`${note ? `; ${note}` : ''}`];
    })
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
