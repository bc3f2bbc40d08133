/** The billing service's HTTP API: routes, policy and error format. */
import { apiService, type MountableService, Policy, type RequestLine, type Route } from '#core/api';
import type { BillingCaller } from './caller.ts';
import type { BillingCore } from './core.ts';
import { billingDialect } from './failures.ts';
import { billingRules } from './policies.ts';
import { aboutRoutes } from './resources/about.ts';
import { bookRoutes } from './resources/books.ts';
import { budgetRoutes } from './resources/budgets.ts';
import { customerRoutes } from './resources/customers.ts';
import { estimateRoutes } from './resources/estimates.ts';
import { invoiceRoutes } from './resources/invoices.ts';
import { reportRoutes } from './resources/reports.ts';
import { whatIfRoutes } from './resources/what-if.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<BillingCaller | undefined>;

export function billingApiRoutes(core: BillingCore): Route<BillingCaller>[] {
  return [
    ...aboutRoutes(core),
    ...bookRoutes(core),
    ...whatIfRoutes(core),
    ...budgetRoutes(core),
    ...customerRoutes(core),
    ...estimateRoutes(core),
    ...invoiceRoutes(core),
    ...reportRoutes(core),
  ];
}

export function billingService(core: BillingCore, authenticate: Authenticate): MountableService {
  return apiService<BillingCaller>({
    name: 'billing',
    dialect: billingDialect,
    policy: new Policy(billingRules),
    routes: billingApiRoutes(core),
    headers: {},
    authenticate,
  });
}
