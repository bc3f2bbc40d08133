/** Hides the contents of a deleted account until the reaper has removed it. */
import { deletedField } from '../accounts/account-reaper.ts';
import { page } from '../refusal.ts';
import type { SwiftServices, SwiftStage } from '../swift-request.ts';

export function createAccountStatus(services: SwiftServices): SwiftStage | undefined {
  if (!services.swift.accountManagement) return undefined;
  return async (request, next) => {
    const { account, container } = request.path;
    if (container === undefined) return await next(request);
    const { system } = await services.objects.accounts.peek(account);
    return system[deletedField] === undefined ? await next(request) : page(404);
  };
}
