/**
 * Two processes change the versions of one key while row calls fail. Without devices and a network,
 * this covers far more such histories than the full simulation.
 */
// @slow

import { expect, test } from 'vitest';
import {
  Failure,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { ObjectRef, ObjectService } from '#objects';
import type { Tables } from '#quorum';
import { seedsOf } from '../../../common/testing/cases.ts';
import { createObjectService } from '../../../objects/create-service.ts';
import { containerTable } from '../../../objects/rows/tables.ts';
import {
  createMemoryCluster,
  type MemoryCluster,
} from '../../../objects/testing/memory-cluster.ts';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { withVersioning } from '../../../objects/versions/versioning.ts';
import { drive } from '../simulation/drive.ts';
import { record } from '../simulation/record.ts';
import { Contents } from './contents.ts';
import { KeyHistory } from './key-history.ts';
import { ModelContainer } from './model-container.ts';
import { settings } from './object-api-node.ts';
import { ObjectChecks } from './object-checks.ts';
import { account, ObjectClient } from './object-clients.ts';
import { completeUpload } from './upload-client.ts';
import { deletes, deletesVersion, puts } from './versions-model.ts';

const rounds = 8;
/** Long enough for background work to finish. */
const restMs = 1_200_000;
const noAnswer = new Failure('unreachable', 'no-quorum', 'Too few devices answered');

interface Process {
  readonly service: ObjectService;
  readonly client: ObjectClient;
  /** Counts down before and after each call, which fails at 0. */
  readonly steps: { left: number };
}

class World {
  readonly time = new VirtualClock();
  readonly violations: string[] = [];
  private readonly random: Random;
  private readonly cluster: MemoryCluster;
  private readonly processes: readonly [Process, Process];
  private readonly box = new ModelContainer({ name: 'box', mode: 'off', names: ['k'] });
  private readonly name = new KeyHistory(this.box, 'k');
  private readonly contents = new Contents(this.time);
  /** Many uploads, with pauses that outlast a claim or the deletion delay of blobs. */
  private readonly isSlow: boolean;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.isSlow = seed % 2 === 0;
    this.cluster = createMemoryCluster(this.random, this.time);
    this.processes = [this.start(), this.start()];
  }

  async run(): Promise<void> {
    const { time, random, contents, box, name, processes } = this;
    const [{ service }] = processes;
    const checks = new ObjectChecks({
      time,
      contents,
      front: { ask: (look) => look(service) },
      report: (violation) => this.violations.push(violation),
    });
    await service.containers.create({ account, name: box.name });
    if (random.below(2) === 0) await this.put(processes[0]);
    for (let round = 0; round < rounds && this.violations.length === 0; round++) {
      if (random.below(box.mode === 'off' ? 2 : 3) === 0) await this.changeMode();
      await Promise.all(processes.map((one) => this.changes(one)));
      await time.sleep(restMs);
      await checks.look(box, [name]);
    }
    await Promise.all(processes.map((one) => one.service.close()));
  }

  private start(): Process {
    const { time, random, cluster } = this;
    const steps = { left: -1 };
    const step = async () => {
      // Sometimes pauses for as long as the other process needs for a whole change.
      await time.sleep(random.below(8) === 0 ? random.below(100) : random.below(4));
      if (this.isSlow && random.below(40) === 0) await time.sleep(random.below(120_000));
      if (steps.left-- === 0) throw noAnswer;
    };
    const around = async <T>(table: string, call: () => Promise<T>): Promise<T> => {
      if (table === containerTable) return await call();
      await step();
      const answer = await call();
      await step();
      return answer;
    };
    const plain = cluster.tables;
    const tables: Tables = {
      ...plain,
      get: (...args) => around(args[0].table, () => plain.get(...args)),
      lookUp: (...args) => around(args[0].table, () => plain.lookUp(...args)),
      put: (...args) => around(args[0].table, () => plain.put(...args)),
      putAt: (...args) => around(args[0].table, () => plain.putAt(...args)),
      update: (...args) => around(args[0].table, () => plain.update(...args)),
      delete: (...args) => around(args[0].table, () => plain.delete(...args)),
      list: (...args) => around(args[0].table, () => plain.list(...args)),
    };
    const service = createObjectService({
      tables,
      blobs: cluster.blobs,
      clock: time,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings,
      deviceCount: () => 3,
    });
    const client = new ObjectClient({
      time,
      random,
      contents: this.contents,
      names: () => [this.name],
      fronts: [{ name: 'front', ask: (run) => run(service) }],
      report: (violation) => this.violations.push(violation),
      onDoubt: () => undefined,
      doubts: { await: () => () => undefined },
    });
    return { service, client, steps };
  }

  private async changeMode(): Promise<void> {
    const { time, box, name, processes } = this;
    const startMs = time.monotonicMs();
    box.mode = box.mode === 'on' ? 'suspended' : 'on';
    await updateNamed(processes[0].service, account, box.name, ({ system }) => ({
      system: withVersioning(system, box.mode === 'on' ? 'enabled' : 'suspended'),
    }));
    name.noteMode({ startMs, endMs: time.monotonicMs(), mayVanish: false });
    await time.sleep(1);
  }

  private async changes(process: Process): Promise<void> {
    const { random, name } = this;
    const { client } = process;
    for (let left = random.below(4); left > 0; left--) {
      if (this.isSlow) await this.time.sleep(random.below(40_000));
      const isUpload = this.isSlow && random.below(2) === 0;
      process.steps.left =
        random.below(2) === 0 || isUpload ? random.below(isUpload ? 48 : 24) : -1;
      if (isUpload) await completeUpload(client, name);
      else
        await client.some([
          () => this.put(process),
          () => this.put(process),
          () => this.remove(process),
          () => this.removeVersion(process),
          () => this.removeVersion(process),
          () => client.create(name),
          () => client.move(name),
          () => client.read(name),
          () => client.readVersion(name),
          () => client.listVersion(name),
          () => completeUpload(client, name),
        ])();
      process.steps.left = -1;
    }
  }

  private async change<T>(
    { service }: Process,
    what: string,
    apply: ReturnType<typeof puts>,
    run: (ref: ObjectRef) => Promise<T>,
  ): Promise<T | undefined> {
    const { time, box, name } = this;
    const container = await service.containers.open(account, box.name);
    const steps = { run: () => run({ container, name: name.name }), apply: () => apply };
    return await record(time, name, what, { ...steps, maybe: apply }, () => undefined);
  }

  private async put(process: Process): Promise<void> {
    const { write, bytes } = this.contents.make(process.client.length());
    const outcome = await this.change(process, `put ${write}`, puts(write), (ref) =>
      process.service.objects.put({ ...ref, body: bytes }),
    );
    this.name.noteId(outcome?.info.versionId, write);
  }

  private async remove(process: Process): Promise<void> {
    const { write } = this.contents.make(0);
    const outcome = await this.change(process, `delete ${write}`, deletes(write), (ref) =>
      process.service.objects.delete(ref),
    );
    this.name.noteMarker(outcome?.versionId, write);
  }

  /** Deletes one of the last three versions, which determine the current one. */
  private async removeVersion(process: Process): Promise<void> {
    const chosen = [...this.name.writes].at(-1 - this.random.below(3));
    if (chosen === undefined) return;
    const [versionId, write] = chosen;
    const what = `delete version ${write}`;
    await this.change(process, what, deletesVersion(write), (ref) =>
      process.service.objects.delete(ref, { versionId }),
    );
  }
}

test('the versions after failed changes are linearizable', async () => {
  const wrong: string[] = [];
  for (const seed of seedsOf({ usual: 100, all: 1000 })) {
    const world = new World(seed);
    await drive(world.time, { failure: undefined }, world.run());
    wrong.push(...world.violations.map((violation) => `seed ${seed}: ${violation}`));
  }
  expect(wrong).toEqual([]);
});
