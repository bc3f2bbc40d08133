/** The caller type and route builder of the billing service. */
import { type ApiRequest, type Caller, routesFor } from '#cloud/api';

export { parameter } from '#cloud/api';

export type BillingCaller = Caller;

export type Request<B = unknown> = ApiRequest<BillingCaller, B>;

export const route = routesFor<BillingCaller>();
