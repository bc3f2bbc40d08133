/** Looks up a container for a request. */
import type { Container } from '#objects';
import { isOwnAccount, isOwner } from '../../access/caller.ts';
import { denial } from '../access/access.ts';
import type { SwiftRequest, SwiftServices } from '../swift-request.ts';

/** Hides whether the container exists from callers without access. Cached per request. */
export async function openContainer(
  request: Pick<SwiftRequest, 'caller' | 'found' | 'path'>,
  services: SwiftServices,
  account: string,
  name: string,
): Promise<Container> {
  const { found, path } = request;
  const known = found.container;
  if (known !== undefined && known.name === name && known.account === account) return known;
  try {
    const container = await services.objects.containers.open(account, name);
    if (path.object !== undefined && path.container === name && path.account === account)
      found.container = container;
    return container;
  } catch (error) {
    if (mayKnow(request, account)) throw error;
    throw denial(request.caller, account);
  }
}

function mayKnow({ caller }: Pick<SwiftRequest, 'caller'>, account: string): boolean {
  if (caller.grant !== undefined) return caller.grant.account === account;
  if (isOwner(caller, account) || isOwnAccount(caller, account)) return true;
  return caller.rights?.get(account) !== undefined;
}
