/** The claim that an object's PUT holds from the first quota stage until its response. */

import { objectOfSize, type QuotaClaim, unlimitedClaim, withClaim } from '#objects';
import type { Reply } from '../../exchange.ts';
import { isPermitted } from '../access/access.ts';
import { openContainer } from '../containers/open-container.ts';
import { Authorizer } from '../dispatch/authorizer.ts';
import type { ObjectRequest, SwiftHandler, SwiftServices } from '../swift-request.ts';

export function withQuota(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  return request.found.quota === undefined ? claimed(request, next, services) : next(request);
}

async function claimed(
  request: ObjectRequest,
  next: SwiftHandler,
  services: SwiftServices,
): Promise<Reply> {
  const { exchange, path, caller, found } = request;
  const container = await openContainer(request, services, path.account, path.container);
  const isExempt = isPermitted(caller, 'swift:BypassAccountLimits', { account: path.account });
  const claiming = services.objects.quotas.claim(
    container,
    objectOfSize(exchange.body.length ?? 0),
    {
      ignoresAccount: isExempt || !services.offers.has('account-quotas'),
      ignoresContainer: !services.offers.has('container-quotas'),
      // A caller without write access takes no quota, and learns nothing about it.
      authorize: () => new Authorizer(request).authorize(container),
    },
  );
  return await withClaim(claiming, (quota) => {
    found.quota = quota;
    return next(request);
  });
}

/**
 * The quota claim for the write itself. The copy of an archived version has not passed the stages,
 * so the object service claims for it. Any other request has no claim only if the pipeline has no
 * quota stage.
 */
export function quotaOf({ found, internal }: ObjectRequest): { readonly quota?: QuotaClaim } {
  return internal?.restoring === true ? {} : { quota: found.quota ?? unlimitedClaim };
}
