/** The follower's jobs, one per container and destination, kept in line with container rows. */
import {
  type Container,
  type ContainerName,
  createWorkIndex,
  type FeedConsumer,
  indexedContainers,
  jobIdOf,
  type ObjectContext,
  replicationWorkKind,
} from '#objects';
import { listAll, readContainer } from '#objects/for-replicator';
import { allJobs, backlogOf, type Checkpoint, type Scan, scanRow } from './feed-rows.ts';
import { Job, settingsName } from './job.ts';

interface Options {
  readonly consumers: readonly FeedConsumer[];
  readonly pollMs: number;
}

/** A container is registered before it gets a destination, so an unused one is kept a while. */
const unusedPolls = 300;
const clearRows = 200;
const keyOf = ({ account, name }: ContainerName): string => `${account}/${name}`;

export class JobSet {
  isLoaded = false;
  private readonly context: ObjectContext;
  private readonly options: Options;
  private readonly taken: Checkpoint;
  private readonly byContainer = new Map<string, readonly Job[]>();
  private readonly byName = new Map<string, Container>();
  private readonly unused = new Map<string, ContainerName & { readonly sinceMs: number }>();
  private readonly stale = new Map<string, ContainerName>();
  /** Job rows that no job has claimed. Their backlogs are deleted page by page. */
  private readonly orphans = new Map<string, Scan | undefined>();
  private readonly stopping = new Set<Promise<void>>();
  private listedEpoch: string | undefined;

  constructor(context: ObjectContext, options: Options, taken: Checkpoint) {
    this.context = context;
    this.options = options;
    this.taken = taken;
  }

  get isEmpty(): boolean {
    return this.byName.size + this.unused.size + this.stale.size + this.orphans.size === 0;
  }

  get unsaved(): number {
    return this.all().reduce((sum, job) => sum + job.unsaved, 0);
  }

  all(): readonly Job[] {
    return [...this.byContainer.values()].flat();
  }

  containers(): readonly Container[] {
    return [...this.byName.values()];
  }

  of(containerId: string): readonly Job[] {
    return this.byContainer.get(containerId) ?? [];
  }

  markStale(named: ContainerName): void {
    this.stale.set(keyOf(named), named);
  }

  async load(): Promise<void> {
    for await (const row of listAll(this.context.tables, allJobs))
      this.orphans.set(row.sort, scanRow.decode(row));
    await this.readStale(this.taken.epoch, this.taken.throughUs);
    for (const id of this.orphans.keys()) await this.abandon(id);
    this.isLoaded = true;
  }

  async refresh(epoch: string, throughUs: number): Promise<void> {
    const { clock } = this.context;
    // A listed container counts as unused until its row has been read.
    await this.readStale(epoch, throughUs);
    for (const [key, named] of this.unused) {
      if (clock.monotonicMs() - named.sinceMs < unusedPolls * this.options.pollMs) continue;
      // Read the container once more afterwards: it may have been registered again just now.
      this.markStale(named);
      await createWorkIndex(this.context).drop(replicationWorkKind, named);
      this.unused.delete(key);
    }
    await this.readStale(epoch, throughUs);
    await this.clearOrphan();
  }

  async close(): Promise<void> {
    await Promise.all([...this.all().map((job) => job.stop()), ...this.stopping]);
  }

  private async readStale(epoch: string, throughUs: number): Promise<void> {
    if (this.listedEpoch !== epoch)
      for await (const named of indexedContainers(
        createWorkIndex(this.context),
        replicationWorkKind,
      )) {
        this.markStale(named);
        this.markUnused(named);
      }
    this.listedEpoch = epoch;
    for (const [key, named] of this.stale) {
      await this.reload(named, throughUs);
      this.stale.delete(key);
    }
  }

  private markUnused({ account, name }: ContainerName): void {
    const sinceMs = this.context.clock.monotonicMs();
    this.unused.set(keyOf({ account, name }), { account, name, sinceMs });
  }

  private async reload(named: ContainerName, throughUs: number): Promise<void> {
    const key = keyOf(named);
    const container = await readContainer(this.context, named);
    const beforeId = this.byName.get(key)?.id ?? '';
    const before = this.of(beforeId);
    const jobs = container === undefined ? [] : this.jobsOf(container, before);
    if (this.isLoaded && before.length === 0 && jobs.length > 0)
      await createWorkIndex(this.context).ensure(replicationWorkKind, named);
    const ended = before.filter((job) => !jobs.includes(job));
    for (const job of ended) await this.abandon(job.id);
    for (const job of ended) {
      const stopped = job.stop().finally(() => this.stopping.delete(stopped));
      this.stopping.add(stopped);
    }
    this.byContainer.delete(beforeId);
    if (this.byName.delete(key)) this.markUnused(named);
    if (container === undefined || jobs.length === 0) return;
    this.unused.delete(key);
    this.byName.set(key, container);
    this.byContainer.set(container.id, jobs);
    for (const job of jobs) {
      this.orphans.delete(job.id);
      job.add(settingsName, throughUs);
    }
  }

  private jobsOf(container: Container, before: readonly Job[]): Job[] {
    const { context, taken, options } = this;
    return options.consumers.flatMap((consumer) =>
      consumer.destinations(container).map((destination) => {
        const id = jobIdOf(container, consumer.name, destination.key);
        const scan = this.orphans.get(id);
        const lastUs = (taken.behind.find((job) => job.id === id) ?? taken).throughUs;
        const throughUs = scan === undefined || scan.epoch === '' ? 0 : lastUs;
        const { pollMs } = options;
        const job =
          before.find((known) => known.id === id) ??
          new Job(context, { id, container, consumer, destination, scan, throughUs, pollMs });
        job.destination = destination;
        return job;
      }),
    );
  }

  /** The job misses changes from now on, so it must scan again if it returns. */
  private async abandon(id: string): Promise<void> {
    const value = scanRow.encode({ epoch: '', isAudit: false, startedUs: 0 });
    await this.context.tables.put({ ...allJobs, sort: id }, value, { frees: true });
    this.orphans.set(id, undefined);
  }

  private async clearOrphan(): Promise<void> {
    const { tables } = this.context;
    const [id] = this.orphans.keys();
    if (id === undefined || this.stopping.size > 0) return;
    const { entries, more } = await tables.list({ ...backlogOf(id), limit: clearRows });
    await Promise.all(
      entries.map(({ row }) => row && tables.delete({ ...backlogOf(id), sort: row.sort })),
    );
    if (more) return;
    await tables.delete({ ...allJobs, sort: id });
    this.orphans.delete(id);
  }
}
