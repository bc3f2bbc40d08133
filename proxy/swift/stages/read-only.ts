/** Read-only mode, for the cloud or for one account (`X-Account-Sysmeta-Read-Only`). */
import { isPermitted } from '../access/access.ts';
import { textReply } from '../refusal.ts';
import {
  headerOf,
  type SwiftRequest,
  type SwiftServices,
  type SwiftStage,
} from '../swift-request.ts';
import { decodePercent, isTrue } from '../text.ts';

/** An account's system field, `true` or `false`, which overrides the cloud's setting. */
export const readOnlyField = 'read-only';
export const readOnlyHeader = 'x-account-sysmeta-read-only';

export function createReadOnly(services: SwiftServices): SwiftStage {
  const { readOnly, readOnlyDeletes } = services.swift;
  const writes = new Set(['COPY', 'POST', 'PUT', ...(readOnlyDeletes ? [] : ['DELETE'])]);
  const isReadOnly = async (account: string) => {
    const { system } = await services.objects.accounts.peek(account);
    const own = system[readOnlyField];
    return own === undefined || own === '' ? readOnly : isTrue(own);
  };
  const accountOf = ({ exchange, path }: SwiftRequest) => {
    const header =
      exchange.method === 'COPY' ? headerOf(exchange, 'destination-account') : undefined;
    return header === undefined ? path.account : (decodePercent(header) ?? path.account);
  };
  /** The setting itself stays writable, or it could never be disabled. */
  const setsSwitch = ({ exchange, path, caller }: SwiftRequest) =>
    exchange.method === 'POST' &&
    path.container === undefined &&
    headerOf(exchange, readOnlyHeader) !== undefined &&
    isPermitted(caller, 'swift:BypassAccountLimits', { account: path.account });
  const checked: SwiftStage = async (request, next) =>
    !setsSwitch(request) && (await isReadOnly(accountOf(request)))
      ? textReply(405, 'Writes are disabled for this account.')
      : await next(request);
  return (request, next) =>
    writes.has(request.exchange.method) ? checked(request, next) : next(request);
}
