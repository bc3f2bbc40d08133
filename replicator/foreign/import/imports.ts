/** The operator's import commands, and the import jobs of this process. */
import { Failure, Gate, reportFailure, reportSuccess } from '#common';
import {
  type Container,
  type ContainerName,
  type ContainerService,
  createWorkIndex,
  hasImport,
  type ImportOptions,
  type ImportStatus,
  importRefused,
  importWorkKind,
  isImporting,
  type SourceBucket,
  type StartImportRequest,
} from '#objects';
import {
  configOf,
  decodeSummary,
  holdsObject,
  type ImportParts,
  listAll,
  possibleDeleteMarker,
  progressOf,
  progressRef,
  progressRow,
  progressRows,
  readContainer,
  recordImportDeletion,
  versionTable,
} from '#objects/for-replicator';
import { areCompanions } from '../migration/completion.ts';
import { migrationSource } from '../migration/migration-source.ts';
import { changeConfig, planStart } from './import-config.ts';
import { ImportJob, workOf } from './import-job.ts';

/** For all imports of this process together. */
const keysInFlightMax = 16;
const fixedPassesMax = 4;
const keysWaitingMax = 100_000;
const sharedListMs = 3_000;

export class Imports {
  private readonly parts: ImportParts;
  private readonly containers: ContainerService;
  private readonly jobs = new Map<string, Promise<void>>();
  private readonly slots = new Gate({
    name: 'import',
    inFlightMax: keysInFlightMax,
    waitingMax: keysWaitingMax,
  });
  private readonly fixedPasses = new Gate({
    name: 'restore',
    inFlightMax: fixedPassesMax,
    waitingMax: keysWaitingMax,
  });
  private readonly closing = new AbortController();
  private sharedList: { readonly atMs: number; readonly all: Promise<ImportStatus[]> } | undefined;

  constructor(parts: ImportParts, containers: ContainerService) {
    this.parts = parts;
    this.containers = containers;
  }

  /** Also imports the bucket's segment containers. On return, every API node reads through. */
  async start(request: StartImportRequest): Promise<ImportStatus[]> {
    const { context, host } = this.parts;
    const { account, source, bucket } = request;
    const open = (name: string) =>
      host.open({ source, bucket: name, isImported: async () => false });
    const sourceBucket = await open(bucket).inspect();
    if (sourceBucket === undefined)
      throw importRefused(`Import source ${source} has no bucket ${bucket}. Check the name`);
    const existing = await readContainer(context, request);
    // Refuses before any segment container is touched.
    if (existing !== undefined) planStart(context, existing, { ...request, found: sourceBucket });
    const started: Container[] = [];
    for (const name of open(bucket).companions) {
      const [here, there] = [
        await readContainer(context, { account, name }),
        await open(name).inspect(),
      ];
      const needsImport =
        here === undefined || !hasImport(here) || isImporting(here) || request.again;
      if (there !== undefined && needsImport)
        started.push(await this.activate({ ...request, name, bucket: name }, there));
    }
    started.unshift(await this.activate(request, sourceBucket));
    if (!context.sole.isActive) await context.clock.sleep(context.settings.containerCacheMs);
    return await Promise.all(started.map((container) => this.show(container)));
  }

  /** `write` stores the import in the container's row. */
  async begin(name: ContainerName, write: () => Promise<Container>): Promise<Container> {
    const { context } = this.parts;
    // Indexed before the write in case of a crash, and again after it, because an entry without an
    // import is dropped.
    await createWorkIndex(context).ensure(importWorkKind, name);
    const container = await write();
    await context.tables.update(progressRef(container), (row) =>
      progressRow.encode(progressOf(container, row)),
    );
    await createWorkIndex(context).ensure(importWorkKind, name);
    return container;
  }

  private async activate(
    request: StartImportRequest,
    sourceBucket: SourceBucket,
  ): Promise<Container> {
    const { context } = this.parts;
    const { account, name, newFields: system = {} } = request;
    const created = await this.containers.create({ account, name, system });
    const container = await this.begin({ account, name }, () =>
      this.containers.update(created.container, (present) =>
        planStart(context, present, { ...request, found: sourceBucket }),
      ),
    );
    // Delete markers from before the import hide the source's objects too.
    for await (const row of listAll(context.tables, {
      table: versionTable,
      partition: container.id,
      skip: holdsObject,
    }))
      await recordImportDeletion(
        { context, container },
        decodeSummary(row).name,
        possibleDeleteMarker,
      );
    return container;
  }

  async change(
    target: ContainerName,
    options: ImportOptions & { readonly state?: 'cancelled' | 'completed' },
  ): Promise<ImportStatus> {
    const finishedUs = this.parts.context.clock.nowUs();
    const change = { ...options, ...(options.follows === false && { finishedUs }) };
    return await this.statusOf(
      await changeConfig(this.containers, target, (config) => ({ ...config, ...change })),
    );
  }

  async find(target: ContainerName): Promise<ImportStatus | undefined> {
    const container = await readContainer(this.parts.context, target);
    return container && hasImport(container) ? await this.statusOf(container) : undefined;
  }

  async show(target: ContainerName): Promise<ImportStatus> {
    const status = await this.find(target);
    if (status !== undefined) return status;
    throw new Failure(
      'missing',
      'import-missing',
      `There is no import into ${target.account}/${target.name}. Check the account and the name`,
    );
  }

  async list(): Promise<ImportStatus[]> {
    const { context } = this.parts;
    const all: ImportStatus[] = [];
    for await (const row of listAll(context.tables, progressRows)) {
      const { account, container: name } = progressRow.decode(row);
      const container = await readContainer(context, { account, name });
      if (container?.id === row.sort) all.push(await this.statusOf(container));
    }
    return all.sort((a, b) => a.container.localeCompare(b.container));
  }

  private async peersOf(own: ImportStatus, age: 'current' | 'recent'): Promise<ImportStatus[]> {
    const { id, source, bucket } = own;
    const isMigrated = source === migrationSource;
    const request = { source, bucket, isImported: async () => false };
    if (!isMigrated && this.parts.host.open(request).companions.length === 0) return [];
    const isPeer = (one: ImportStatus) =>
      isMigrated ? one.source === source && one.id !== id : areCompanions(one, own);
    // Reading the list separately for each import would take quadratic time.
    if (age === 'current') await this.parts.context.clock.sleep(sharedListMs, this.closing.signal);
    return (await this.recentList()).filter((one) => one.state === 'active' && isPeer(one));
  }

  /** Every paused job asks for the list, so they share one read. */
  private recentList(): Promise<ImportStatus[]> {
    const atMs = this.parts.context.clock.monotonicMs();
    if (this.sharedList === undefined || atMs - this.sharedList.atMs >= sharedListMs)
      this.sharedList = { atMs, all: this.list() };
    return this.sharedList.all;
  }

  private async statusOf(container: Container): Promise<ImportStatus> {
    const { holder: _, ...progress } = progressOf(
      container,
      await this.parts.context.tables.get(progressRef(container)),
    );
    return { ...configOf(container), ...progress };
  }

  /** Runs the container's job here, or stands by while another process does. */
  resume(target: ContainerName): void {
    const { log, observers } = this.parts.context;
    const work = workOf(target);
    if (this.jobs.has(work.subject)) return;
    const job = this.run(target)
      .then(
        () => reportSuccess(observers, work),
        (error: unknown) => {
          if (this.closing.signal.aborted) return;
          log.warn({ err: error, container: work.subject }, 'the import will be resumed');
          reportFailure(observers, work, error);
        },
      )
      .finally(() => this.jobs.delete(work.subject));
    this.jobs.set(work.subject, job);
  }

  private async run(target: ContainerName): Promise<void> {
    const { parts, containers, slots, fixedPasses } = this;
    const shared = { containers, slots, fixedPasses, peersOf: this.peersOf.bind(this) };
    const container = await readContainer(parts.context, target);
    if (container !== undefined && isImporting(container))
      return await new ImportJob({ ...parts, ...shared }, container).run(this.closing.signal);
    const workIndex = createWorkIndex(parts.context);
    await workIndex.drop(importWorkKind, target);
    // Another import may have started meanwhile.
    const now = await readContainer(parts.context, target);
    if (now !== undefined && isImporting(now)) await workIndex.ensure(importWorkKind, target);
  }

  async close(): Promise<void> {
    this.closing.abort();
    await Promise.all(this.jobs.values());
  }
}
