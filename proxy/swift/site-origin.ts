/** Gives a container of the static web an origin of its own, and serves it there. */
import type { Exchange, Handler, Reply } from '../exchange.ts';
import { isWithoutAddress } from '../sites/site-slots.ts';
import { labelOf, localDomains } from '../sites/site-urls.ts';
import { remap, serveBelow } from './host-names.ts';
import { page, textReply } from './refusal.ts';
import { type ContainerRequest, headerOf, type SwiftServices } from './swift-request.ts';
import { encodePercent } from './text.ts';

const local = `.${localDomains.swift}`;

/** Requests at the port or the local name of a site go to `serve`, and all others to `rest`. */
export function atSiteOrigins(services: SwiftServices, serve: Handler, rest: Handler): Handler {
  const { sites } = services;
  // Pages that were written for the API's address may link to the container's full path.
  const serveSite = (exchange: Exchange, path: string) =>
    serveBelow(exchange.url.startsWith(`${path}/`) ? '' : path, exchange, serve);
  const servePort = async (exchange: Exchange, slot: number) => {
    const site = await sites?.find(slot);
    if (site === undefined) return page(404);
    const path = `/v1/${encodePercent(site.account)}/${encodePercent(site.container)}`;
    return await serveSite(exchange, path);
  };
  return (exchange) => {
    const slot = sites?.slotAt(exchange);
    if (slot !== undefined) return servePort(exchange, slot);
    const host = headerOf(exchange, 'host');
    if (host === undefined || !host.includes(local)) return rest(exchange);
    const path = remap(host.replace(/:\d+$/, ''), [local], services);
    return path === undefined || path === 'bad' ? rest(exchange) : serveSite(exchange, path);
  };
}

/** A browser is about to show the response as a page. Other clients read sites through the API. */
export const isVisitAtApi = ({ exchange, caller }: ContainerRequest): boolean =>
  exchange.hasOwnHost !== true &&
  caller.identity === undefined &&
  caller.grant === undefined &&
  headerOf(exchange, 'accept')?.includes('text/html') === true;

export async function redirectToSite(
  { exchange, path: { account, container } }: ContainerRequest,
  services: SwiftServices,
): Promise<Reply | undefined> {
  const { sites, swift, offers } = services;
  if (sites === undefined) return undefined;
  const label = labelOf(`${container}.${account.toLowerCase().replace('_', '-')}`);
  const isExact =
    remap(`${label}${local}`, [local], services) ===
    `/${swift.remapPathRoot}/${account}/${container}`;
  const domains = offers.has('domain-remap') ? swift.storageDomains : [];
  const site = { account, container, domains, label: isExact ? label : undefined };
  try {
    const url = await sites.urlFor(exchange, { api: 'swift', ...site });
    const rest = exchange.url.replace(/^(\/[^/?]*){3}\/?/, '');
    return { status: 302, headers: { Location: url + rest, Vary: 'Accept' } };
  } catch (error) {
    if (!isWithoutAddress(error)) throw error;
    return textReply(409, error.message, { 'Content-Type': 'text/plain; charset=UTF-8' });
  }
}
