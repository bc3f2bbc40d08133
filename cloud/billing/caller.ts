/** The caller type and route builder of the billing service. */
import { type ApiRequest, type Caller, routesFor } from '#core/api';

export { parameter } from '#core/api';

export type BillingCaller = Caller;

export type Request<B = unknown> = ApiRequest<BillingCaller, B>;

export const route = routesFor<BillingCaller>();
