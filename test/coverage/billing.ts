/** API coverage of the billing service: CloudKitty's operations and our own. */
import type { Route } from '../../cloud/api/index.ts';
import type { BillingCaller } from '../../cloud/billing/caller.ts';

const refused = /module_config|^(PUT .*modules|POST \/v2\/dataframes)/;
const own = /price_books|invoices|estimates|budgets|customers|credits/;

export function billingRows(routes: readonly Route<BillingCaller>[]): string[][] {
  return routes
    .map(({ method, path, policy }) => {
      const operation = `${method} ${path}`;
      if (refused.test(operation))
        return [`\`${operation}\``, 'refused', '501: prices are defined in price books'];
      return [
        `\`${operation}\``,
        'works',
        own.test(path) ? `\`${policy}\`; Pileus’s own` : `\`${policy}\``,
      ];
    })
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
