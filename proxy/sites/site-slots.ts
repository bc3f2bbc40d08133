/**
 * Numbers the websites that need a port, alike on all members. Browsers keep the storage of an
 * origin, so a slot is reused only when no other slot is left. Like the host name of a site, a slot
 * passes to another project only after the deletion of the bucket.
 */
import { type Clock, Failure, isFailure } from '#common';
import type { Container, ObjectService } from '#objects';
import { websiteDocument } from '../s3/config/website.ts';

export interface Site {
  readonly api: 's3' | 'swift';
  readonly account: string;
  readonly container: string;
}

/** The API follows from the number, so that a port always leads to the same listener. */
const ranges = { s3: { first: 0, end: 300 }, swift: { first: 300, end: 400 } } as const;
export const slotCount = ranges.swift.end;
export const projectSlotsMax = 30;

export const apiOfSlot = (slot: number): Site['api'] => (slot < ranges.s3.end ? 's3' : 'swift');

export const isStaticWeb = ({ metadata }: Pick<Container, 'metadata'>): boolean =>
  ['web-index', 'web-listings'].some((name) => (metadata[name] ?? '').trim() !== '');

const isPublished = (api: Site['api'], container: Container): boolean =>
  api === 's3' ? container.system[websiteDocument.field] !== undefined : isStaticWeb(container);

const partition = { kind: 'site-port', owner: '' };
const cacheMs = 5_000;

const textOf = ({ account, container }: Site): string => `${account}/${container}`;

function siteOf(slot: number, text: string): Site {
  const slash = text.indexOf('/');
  return { api: apiOfSlot(slot), account: text.slice(0, slash), container: text.slice(slash + 1) };
}

type Table = ReadonlyMap<number, Site>;
type Objects = Pick<ObjectService, 'records' | 'invalidations' | 'containers'>;

export class SiteSlots {
  private readonly objects: Objects;
  private readonly clock: Clock;
  private readonly opened = new Set<number>();
  private cached: { readonly table: Table; readonly untilMs: number } | undefined;

  constructor(objects: Objects, clock: Clock) {
    this.objects = objects;
    this.clock = clock;
  }

  async list(): Promise<Table> {
    const table = new Map<number, Site>();
    for (let after = '', more = true; more;) {
      const page = await this.objects.records.list(partition, { after, limit: slotCount });
      for (const { name, text } of page.entries)
        table.set(Number(name), siteOf(Number(name), text));
      after = page.entries.at(-1)?.name ?? after;
      more = page.more;
    }
    this.cached = { table, untilMs: this.clock.monotonicMs() + cacheMs };
    return table;
  }

  forget(): void {
    this.cached = undefined;
  }

  async find(slot: number): Promise<Site | undefined> {
    return this.recent()?.get(slot) ?? (await this.list()).get(slot);
  }

  /** When it resolves, this machine listens at the slot's port. Fails `no-site-address`. */
  async ensure(site: Site): Promise<number> {
    const slot = slotIn(this.recent(), site) ?? (await this.claim(site));
    if (await this.open(slot, site)) return slot;
    throw noSiteAddress(site, 'another program uses its port');
  }

  private recent(): Table | undefined {
    const { cached } = this;
    return cached && this.clock.monotonicMs() < cached.untilMs ? cached.table : undefined;
  }

  private async claim(site: Site): Promise<number> {
    const table = await this.list();
    const held = slotIn(table, site);
    if (held !== undefined) return held;
    const ofApi = [...table].filter(([, { api }]) => api === site.api);
    const own = ofApi.filter(([, { account }]) => account === site.account);
    const mayGrow = own.length < projectSlotsMax;
    const { first, end } = ranges[site.api];
    for (let slot = first; slot < end && mayGrow; slot++)
      if (!table.has(slot) && (await this.take(slot, site, undefined))) return slot;
    for (const [slot, former] of new Set([...own, ...(mayGrow ? ofApi : [])]))
      if ((await this.yieldsTo(former, site)) && (await this.take(slot, site, former))) return slot;
    throw noSiteAddress(site, 'no port is left for the websites of its project');
  }

  private async take(slot: number, site: Site, former: Site | undefined): Promise<boolean> {
    if (!(await this.open(slot, site))) return false;
    let holder: string | undefined;
    await this.objects.records.update({ ...partition, name: String(slot) }, (present) => {
      holder = present === (former && textOf(former)) ? textOf(site) : present;
      return holder;
    });
    if (holder !== textOf(site)) return false;
    this.forget();
    await this.objects.invalidations.announce({ account: site.account, siteSlot: slot });
    return true;
  }

  /** False if another program has the port. Only the main thread binds ports. */
  private async open(siteSlot: number, { account }: Site): Promise<boolean> {
    if (this.opened.has(siteSlot)) return true;
    try {
      await this.objects.invalidations.receive({ account, siteSlot });
      this.opened.add(siteSlot);
      return true;
    } catch (error) {
      if (isFailure(error, 'conflict')) return false;
      throw error;
    }
  }

  private async yieldsTo({ api, account, container }: Site, successor: Site): Promise<boolean> {
    try {
      const present = await this.objects.containers.open(account, container);
      return account === successor.account && !isPublished(api, present);
    } catch (error) {
      if (isFailure(error, 'missing')) return true;
      throw error;
    }
  }
}

function slotIn(table: Table | undefined, site: Site): number | undefined {
  const isSame = (one: Site) => one.api === site.api && textOf(one) === textOf(site);
  return table?.entries().find(([, one]) => isSame(one))?.[0];
}

export function noSiteAddress({ api, container }: Site, cause: string): Failure {
  const setting = api === 's3' ? 's3.websiteDomains' : 'swift.storageDomains';
  const message = `The website ${container} has no address, because ${cause}. Ask the operator to give websites a domain with the setting ${setting}`;
  return new Failure('conflict', 'no-site-address', message);
}

export const isWithoutAddress = (error: unknown): error is Failure =>
  isFailure(error) && error.code === 'no-site-address';
