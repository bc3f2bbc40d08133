/** The core of a client over memory devices, on which a script decides the fate of each call. */
import { createMetrics, defaultsOf, Failure, silentLogger, unlimitedMemory } from '#common';
import type { RowKey, Version } from '#wire';
import { Core } from '../core.ts';
import { HybridClock } from '../hybrid-clock.ts';
import { KeyHasher } from '../key-hash.ts';
import { fixedPlacement } from '../placement.ts';
import { writeOf } from '../rows/row-key.ts';
import { clusterSettings } from '../settings.ts';
import { TimerWheel } from '../timer-wheel.ts';
import { FilteredDevice } from './filtered-device.ts';
import { salt, TestReplicas, type TestReplicasOptions } from './world.ts';

export const key: RowKey = { table: 't', partition: 'p', sort: '', hash: 0 };
export const rowOf = (text: string) => ({
  meta: Buffer.from(text),
  bytes: 0,
  body: Buffer.from(text),
});

const lost = () => new Failure('unreachable', 'connection-lost', 'The call was lost');

class RecordingCore extends Core {
  /** The attempts that waited before they began. */
  readonly backoffs: number[] = [];

  override backOff(attempt: number): Promise<void> {
    this.backoffs.push(attempt);
    return super.backOff(attempt);
  }
}

export class ScriptedReplicas extends TestReplicas {
  readonly core: RecordingCore;
  readonly services: ReadonlyMap<number, FilteredDevice>;
  private readonly scripts = new Map<string, readonly string[]>();
  private readonly counts = new Map<string, number[]>();

  constructor(options: TestReplicasOptions = {}) {
    super(options);
    const { clock, random } = this;
    const all = [...this.devices.keys()];
    const { replicas = 3 } = options;
    this.services = new Map(
      all.map((at) => [
        at,
        new FilteredDevice(this.device(at).memory, (method, run) => this.play(at, method, run)),
      ]),
    );
    this.core = new RecordingCore({
      placement: fixedPlacement(all.slice(0, replicas), all.slice(replicas)),
      devices: this.services,
      hasher: new KeyHasher(salt),
      versions: new HybridClock(clock, 1),
      wheel: new TimerWheel(clock),
      clock,
      random,
      settings: { ...defaultsOf(clusterSettings), failuresMax: 100, ...options.settings },
      log: silentLogger,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      blobSlice: () => 0,
    });
  }

  /**
   * The nth word has a letter for the nth call to each device. Later calls succeed.
   *
   *   .  succeeds             x  is lost              l  succeeds, and its reply is lost
   *   s  takes a millisecond  h  hangs                r  the device begins a refill first
   *   f  the device is full   c  the data is corrupt  d  is denied by a row fence
   *   p  a rival prepares `key` first                 w  a rival writes `key` first
   *   b  finds the queue full
   */
  script(method: string, words: string): this {
    this.scripts.set(method, words.split(' '));
    this.counts.delete(method);
    return this;
  }

  /** By device. */
  callsOf(method: string): number[] {
    return this.counts.get(method) ?? this.devices.map(() => 0);
  }

  /** Stores `key` on these devices. Without a text, it is a tombstone. */
  async hold(devices: readonly number[], text: string | undefined, version: Version) {
    const write = writeOf(key, version, text === undefined ? undefined : rowOf(text));
    for (const at of devices) await this.device(at).memory.acceptRow(write);
  }

  /** `key` on each device. */
  rows() {
    return Promise.all(this.devices.map(({ memory }) => memory.readRow(key, { body: true })));
  }

  /** Its node stops answering heartbeats. */
  silence(device: number): void {
    Object.assign(this.services.get(device) ?? {}, { contact: { isResponsive: false } });
  }

  private async play<T>(device: number, method: string, run: () => Promise<T>): Promise<T> {
    const counts = this.callsOf(method);
    const call = counts[device] ?? 0;
    this.counts.set(method, counts.with(device, call + 1));
    const letter = this.scripts.get(method)?.[call]?.[device];
    const { memory } = this.device(device);
    const rival = { timeUs: this.clock.nowUs() + 5_000_000 * (call + 1), coordinator: 9 };
    if (letter === 'x') throw lost();
    if (letter === 'f') throw new Failure('busy', 'device-full', 'The device is full');
    if (letter === 'b') throw new Failure('busy', 'too-many-waiting', 'The queue is full');
    if (letter === 'c') throw new Failure('corrupt', 'row-corrupt', 'The row is corrupt');
    if (letter === 'd') throw new Failure('denied', 'row-fenced', 'The request was fenced');
    if (letter === 'h') await new Promise(() => undefined);
    if (letter === 's') await this.clock.sleep(1);
    if (letter === 'r') memory.beginRefill();
    if (letter === 'p') await memory.prepareRow(key, rival);
    if (letter === 'w') await this.hold([device], 'rival', rival);
    const reply = await run();
    if (letter === 'l') throw lost();
    return reply;
  }
}
