/** The websites of one listener: which site a port serves, and where a visitor is sent. */
import {
  type Address,
  acceptAlsoAtPort,
  type Clock,
  type ExtraListener,
  type Logger,
  type Net,
  repeat,
  type WorkObservers,
} from '#common';
import type { ObjectService } from '#objects';
import type { Exchange } from '../exchange.ts';
import { apiOfSlot, noSiteAddress, type Site, SiteSlots, slotCount } from './site-slots.ts';
import { type SiteNames, siteUrls } from './site-urls.ts';

export interface SiteOriginParts {
  readonly address?: Address;
  /** Requires `net`. If absent, sites have only host names. */
  readonly firstSitePort?: number | undefined;
  readonly objects: ObjectService;
  readonly tls?: object;
  readonly net?: Net | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

/** A member that missed the announcement of a slot opens its port after this time. */
const refreshMs = 300_000;

export class SiteOrigins {
  private readonly api: Site['api'];
  private readonly parts: SiteOriginParts;
  private readonly slots: SiteSlots;
  private readonly ports = new Map<number, Promise<Pick<ExtraListener, 'close'>>>();
  private readonly opened = new AsyncDisposableStack();
  private address: { readonly host: string; readonly port: number };
  private isListening = false;

  constructor(api: Site['api'], parts: SiteOriginParts) {
    this.api = api;
    this.parts = parts;
    this.slots = new SiteSlots(parts.objects, parts.clock);
    const { address } = parts;
    this.address =
      address !== undefined && 'port' in address ? address : { host: 'localhost', port: 0 };
  }

  /** Undefined unless the request arrived at the port of a site. */
  slotAt({ localPort, prefix }: Exchange): number | undefined {
    const { firstSitePort } = this.parts;
    if (firstSitePort === undefined || localPort === undefined || prefix !== undefined) return;
    const slot = localPort - firstSitePort;
    return localPort !== this.address.port && slot >= 0 && slot < slotCount ? slot : undefined;
  }

  find(slot: number): Promise<Site | undefined> {
    return this.slots.find(slot);
  }

  /** The site's address for the client of a request to the API. Fails `no-site-address`. */
  async urlFor(
    { headers, secure, prefix = '' }: Exchange,
    site: Site & SiteNames,
  ): Promise<string> {
    const endpoint = URL.parse(`${secure ? 'https' : 'http'}://${headers.host ?? ''}`);
    if (endpoint === null) throw noSiteAddress(site, 'the request has no valid Host header');
    endpoint.pathname = prefix;
    const { firstSitePort, tls } = this.parts;
    const [url = ''] = await siteUrls(site, endpoint, {
      ...this.address,
      isTls: tls !== undefined,
      firstSitePort: firstSitePort ?? 0,
      slotOf: async (one) => {
        if (firstSitePort === undefined) throw noSiteAddress(one, 'this server opens no ports');
        return await this.slots.ensure(one);
      },
    });
    return url;
  }

  /**
   * Call this once the API listens. The main thread passes the sites' connections to the API's
   * listener.
   */
  start(port: number, isMainThread: boolean): void {
    // A worker binds nothing, and so reports no port.
    this.address = { ...this.address, port: this.address.port || port };
    const { objects, firstSitePort, clock, log, observers } = this.parts;
    if (firstSitePort === undefined) return;
    this.isListening = isMainThread;
    objects.invalidations.follow(async ({ siteSlot }) => {
      if (siteSlot === undefined) return;
      this.slots.forget();
      await this.listenAt(siteSlot);
    });
    const run = () => this.listenAtAll();
    const job = {
      name: 'website ports',
      everyMs: refreshMs,
      isPoll: true,
      run,
      clock,
      log,
      observers,
    };
    if (isMainThread) repeat(job, this.opened);
  }

  async close(): Promise<void> {
    this.isListening = false;
    await this.opened.disposeAsync();
    for (const port of await Promise.allSettled(this.ports.values()))
      if (port.status === 'fulfilled') port.value.close();
  }

  private async listenAtAll(): Promise<void> {
    const slots = [...(await this.slots.list()).keys()];
    await Promise.all(slots.map((slot) => this.listenAt(slot)));
  }

  private async listenAt(slot: number): Promise<void> {
    const { firstSitePort = 0, net } = this.parts;
    if (net === undefined || !this.isListening || apiOfSlot(slot) !== this.api) return;
    const opening = this.ports.getOrInsertComputed(slot, () =>
      acceptAlsoAtPort(net, this.address, firstSitePort + slot),
    );
    try {
      await opening;
    } catch (error) {
      this.ports.delete(slot);
      throw error;
    }
  }
}
