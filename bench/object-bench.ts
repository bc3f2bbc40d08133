/**
 * Benchmarks one object store: creates and fills a container, runs workloads and cleans up.
 *
 * 1. Create the objects that the workload reads, lists or deletes.
 * 2. Warm up.
 * 3. Measure the run and its settling period, and sample processes and disk use around them.
 * 4. Read back and compare some of the written bodies.
 */
import { Failure } from '#common';
import { Connection } from './connection.ts';
import { type Dialect, dialectOf } from './dialect.ts';
import { listedName, type NamedObject, populationName } from './lane.ts';
import { Load } from './load.ts';
import type { LoadResult } from './load-thread.ts';
import { bytesOnDisk, settle, watchLoad } from './processes.ts';
import type { Row } from './result.ts';
import { objectRow } from './row.ts';
import { type ObjectTarget, openSession } from './session.ts';
import { type ObjectWorkload, populationOf } from './workload.ts';

const FILL_CONCURRENCY = 16;
const LIST_PAGE_ROWS = 10_000;
const SWEEPS_MAX = 1_000;

export interface ObjectBenchOptions {
  readonly container: string;
  readonly workers: number;
  readonly seed: number;
  /** The number of objects prepared for a delete-only run. */
  readonly deletes: number;
  /** Keeps the container and its objects for the next run. */
  readonly keep: boolean;
  /** The shortest settling period after a run; none by default. */
  readonly settleS?: number;
  readonly say: (line: string) => void;
}

export class ObjectBench {
  readonly #target: ObjectTarget;
  readonly #options: ObjectBenchOptions;
  readonly #load: Load;
  readonly #control: Connection;
  readonly #dialect: Dialect;
  readonly #present: Set<string>;

  private constructor(parts: {
    target: ObjectTarget;
    options: ObjectBenchOptions;
    load: Load;
    control: Connection;
    dialect: Dialect;
    present: Set<string>;
  }) {
    this.#target = parts.target;
    this.#options = parts.options;
    this.#load = parts.load;
    this.#control = parts.control;
    this.#dialect = parts.dialect;
    this.#present = parts.present;
  }

  static async open(target: ObjectTarget, options: ObjectBenchOptions): Promise<ObjectBench> {
    const session = await openSession(target);
    const control = new Connection(session.origin);
    const dialect = dialectOf(session, options.container);
    const response = await control.send(dialect.container('PUT'), true);
    // S3 returns 409 for a bucket that we already own.
    if (response.status >= 300 && response.status !== 409) {
      control.close();
      const facts = { container: options.container, status: response.status };
      throw new Failure(
        'denied',
        'bench-container',
        'Cannot create the benchmark container. Check the credentials, or choose another --container',
        { facts },
      );
    }
    const present = new Set(await listNames(control, dialect));
    const { container, workers, seed } = options;
    const load = new Load({ session, container, workers, seed });
    return new ObjectBench({ target, options, load, control, dialect, present });
  }

  async run(workload: ObjectWorkload, round: number): Promise<Row> {
    const onlyDeletes = workload.mix.delete > 0 && workload.mix.write === 0;
    await this.#prepare(workload, onlyDeletes);
    // A warm-up would use up the objects to delete.
    if (workload.warmUpS > 0 && !onlyDeletes) await this.#load.timed(workload, workload.warmUpS);
    const settling = { location: this.#target.server, settleS: this.#options.settleS ?? 0 };
    await settle(settling);
    const startedAt = new Date();
    const diskBefore = bytesOnDisk(this.#target.server?.data_folder);
    const { result, machine } = await watchLoad(settling, () =>
      this.#load.timed(workload, workload.durationS),
    );
    const diskAfter = bytesOnDisk(this.#target.server?.data_folder);
    const readBack = await this.#readBack(result);
    const diskBytes =
      diskBefore === undefined || diskAfter === undefined ? undefined : diskAfter - diskBefore;
    const target = this.#target.name ?? this.#target.kind;
    return objectRow({ workload, target, round, startedAt, result, readBack, machine, diskBytes });
  }

  async close(): Promise<void> {
    try {
      if (!this.#options.keep) await this.#clean();
    } finally {
      await this.#load.close();
      this.#control.close();
    }
  }

  async #prepare(workload: ObjectWorkload, onlyDeletes: boolean): Promise<void> {
    const { mix, sizes, listed } = workload;
    const needed: NamedObject[] = [];
    if (mix.read + mix.stat > 0) {
      for (const { sizeBytes } of sizes) {
        for (let i = 0; i < populationOf(workload, sizeBytes); i++) {
          needed.push({ name: populationName(sizeBytes, i), sizeBytes });
        }
      }
    }
    for (let i = 0; i < listed.objects; i++)
      needed.push({ name: listedName(workload, i), sizeBytes: listed.sizeBytes });
    await this.#fill(needed.filter(({ name }) => !this.#present.has(name)));
    for (const { name } of needed) this.#present.add(name);
    if (!onlyDeletes) return;
    const sizeBytes = sizes[0]?.sizeBytes ?? 0;
    const victims = Array.from({ length: this.#options.deletes }, (_, i) => ({
      name: `d${sizeBytes}/${i}`,
      sizeBytes,
    }));
    await this.#fill(victims);
    await this.#load.offer(victims);
  }

  async #fill(objects: readonly NamedObject[]): Promise<void> {
    if (objects.length === 0) return;
    this.#options.say(`creating ${objects.length} test objects`);
    const { tally } = await this.#load.once('write', objects, FILL_CONCURRENCY);
    if (tally.errors.size > 0) {
      const facts = {
        errors: [...tally.errors].map(([what, count]) => `${what}×${count}`).join(', '),
      };
      throw new Failure(
        'unreachable',
        'bench-fill',
        'Cannot write the test objects. Check the free space and quotas of the target',
        { facts },
      );
    }
  }

  async #readBack(result: LoadResult): Promise<LoadResult['tally'] | undefined> {
    if (result.written.length === 0) return undefined;
    return (await this.#load.once('read', result.written, FILL_CONCURRENCY)).tally;
  }

  async #clean(): Promise<void> {
    this.#options.say('deleting the test objects');
    for (let sweep = 0; sweep < SWEEPS_MAX; sweep++) {
      const names = await listNames(this.#control, this.#dialect);
      if (names.length === 0) break;
      // A failed delete shows in the next listing, or when the container is deleted.
      await this.#load.once(
        'delete',
        names.map((name) => ({ name, sizeBytes: 0 })),
        FILL_CONCURRENCY,
      );
    }
    const removed = await this.#control.send(this.#dialect.container('DELETE'), true);
    if (removed.status >= 300 && removed.status !== 404) {
      this.#options.say(
        `could not delete container ${this.#options.container}: status ${removed.status}`,
      );
    }
  }
}

const LISTED_NAMES_MAX = 2_000_000;

async function listNames(control: Connection, dialect: Dialect): Promise<string[]> {
  const names: string[] = [];
  let after: string | undefined;
  do {
    const answer = await control.send(dialect.page(after, LIST_PAGE_ROWS), true);
    // Two targets may be endpoints of one store, and the first to finish deletes the container.
    if (answer.status === 404) return names;
    if (answer.status >= 300 || !answer.body) {
      const facts = { status: answer.status };
      throw new Failure(
        'unreachable',
        'bench-listing',
        'Cannot list the benchmark container. Check that the user may read it',
        {
          facts,
        },
      );
    }
    const page = dialect.readPage(answer.body);
    for (const name of page.names) names.push(name);
    after = page.next;
  } while (after !== undefined && names.length < LISTED_NAMES_MAX);
  return names;
}
