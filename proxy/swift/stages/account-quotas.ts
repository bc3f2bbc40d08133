/** Enforces account quotas, which only reseller admins can set. */

import { isReseller } from '../../access/caller.ts';
import { fitsQuota, quotasOf } from '../../access/quotas.ts';
import { authorize } from '../access/access.ts';
import { quotaHeaders } from '../accounts/quota-headers.ts';
import { openContainer } from '../containers/open-container.ts';
import { htmlHeaders, page, refusal } from '../refusal.ts';
import {
  isObjectRequest,
  type ObjectRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';

export function createAccountQuotas(services: SwiftServices): SwiftStage {
  const checked: SwiftStage = async (request, next) => {
    const { exchange, path, caller } = request;
    const { method } = exchange;
    if (path.container === undefined) {
      const header = quotaHeaders(exchange);
      if (header.length > 0 && !isReseller(caller)) return page(403);
      if (header.some(({ value }) => value !== '' && !/^\d+$/.test(value))) return page(400);
    } else if (method === 'PUT' && isObjectRequest(request) && !isReseller(caller))
      await checkQuotas(request, services);
    return await next(request);
  };
  return (request, next) => {
    const { method } = request.exchange;
    return method === 'PUT' || method === 'POST' ? checked(request, next) : next(request);
  };
}

async function checkQuotas(request: ObjectRequest, services: SwiftServices): Promise<void> {
  const { exchange, path, caller } = request;
  const { accounts } = services.objects;
  const quotas = quotasOf(await accounts.peek(path.account));
  if (quotas.length === 0) return;
  const container = await openContainer(request, services, path.account, path.container);
  const usage = await accounts.recentUsage(path.account, container);
  const object = { bytes: exchange.body.length ?? 0, policy: container.policy };
  if (quotas.every((quota) => fitsQuota(quota, usage, object))) return;
  // A caller without write access gets that error, and learns nothing about the quota.
  authorize(caller, path.account, container, 'write', path);
  throw refusal('too-large', 'Upload exceeds quota.', htmlHeaders);
}
