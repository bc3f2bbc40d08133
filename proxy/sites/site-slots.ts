/**
 * Numbers the websites that need a port, alike on all members. A slot stays with its project for
 * good, because browsers keep the storage and the service workers of an origin.
 */
import { type Clock, Failure, isFailure } from '#common';
import type { ObjectService } from '#objects';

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
    const own = [...table].filter(
      ([, { api, account }]) => api === site.api && account === site.account,
    );
    const { first, end } = ranges[site.api];
    for (let slot = first; slot < end && own.length < projectSlotsMax; slot++)
      if (!table.has(slot) && (await this.take(slot, site, undefined))) return slot;
    for (const [slot, former] of own)
      if ((await this.isDeleted(former)) && (await this.take(slot, site, former))) return slot;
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

  private async isDeleted({ account, container }: Site): Promise<boolean> {
    try {
      await this.objects.containers.open(account, container);
      return false;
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
