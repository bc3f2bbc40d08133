/** Enforces account quotas, which only reseller admins can set. */

import { isRateValue, rateFields } from '#objects';
import { type QuotaHeader, quotaHeaders } from '../accounts/quota-headers.ts';
import { Authorizer } from '../dispatch/authorizer.ts';
import { page } from '../refusal.ts';
import { isObjectRequest, type SwiftServices, type SwiftStage } from '../swift-request.ts';
import { withQuota } from './claim-quota.ts';

const isValid = ({ field, value }: QuotaHeader): boolean =>
  value === '' || (rateFields.includes(field) ? isRateValue(field, value) : /^\d+$/.test(value));

export function createAccountQuotas(services: SwiftServices): SwiftStage {
  const checked: SwiftStage = async (request, next) => {
    const header = quotaHeaders(request.exchange);
    // As in Swift, the refusal precedes the validation.
    if (header.length > 0) new Authorizer(request, 'PostAccount').authorize(undefined);
    if (!header.every(isValid)) return page(400);
    return await next(request);
  };
  return (request, next) => {
    const { method } = request.exchange;
    if (method === 'PUT' && isObjectRequest(request)) return withQuota(request, next, services);
    const setsAccount =
      request.path.container === undefined && (method === 'PUT' || method === 'POST');
    return setsAccount ? checked(request, next) : next(request);
  };
}
