/** A worker's volume engine, which exists while the main thread has volumes there. */
import { assert, type Disk, type KeptMemory } from '#common';
import type { ThreadCalls } from '#common/threads/thread-calls';
import { type Engine, type EngineOptions, engineWith } from '../engine/engine.ts';
import { OldLogs } from '../engine/log/old-logs.ts';
import { IoBuffers } from '../nbd/reply-writer.ts';
import {
  applyCall,
  callsOf,
  type MainCalls,
  type OpenRequest,
  offerCalls,
  type VolumeCall,
  type VolumeReply,
  type VolumeReport,
  type WorkerCalls,
  type WorkerLoad,
  type WorkerSetup,
} from './calls.ts';
import { reopen } from './hand-over.ts';
import { WorkerVolume } from './worker-volume.ts';

export interface VolumeWorkerParts
  extends Pick<
    EngineOptions,
    'tables' | 'blobs' | 'clock' | 'settings' | 'log' | 'observers' | 'memoryBudget'
  > {
  readonly threads: ThreadCalls;
  readonly disk: Disk;
  joinMemory(path: string): KeptMemory;
  /** The share of time since the last call in which this thread's event loop was busy. */
  utilization(): number;
}

export function offerVolumeWorker(parts: VolumeWorkerParts): void {
  offerCalls<WorkerCalls>(parts.threads, new VolumeWorker(parts));
}

class VolumeWorker implements WorkerCalls {
  private readonly parts: VolumeWorkerParts;
  private readonly main: MainCalls;
  private readonly volumes = new Map<number, WorkerVolume>();
  private readonly calls = new Set<unknown>();
  private running: { readonly engine: Engine; readonly buffers: IoBuffers } | undefined;

  constructor(parts: VolumeWorkerParts) {
    this.parts = parts;
    this.main = callsOf<MainCalls>(parts.threads, 0);
  }

  async start({ memory, ...setup }: WorkerSetup): Promise<void> {
    const { parts, main } = this;
    const engine = engineWith(
      {
        ...parts,
        ...setup,
        thread: parts.threads,
        memory: parts.joinMemory(memory),
      },
      {
        oldLogs: new OldLogs({ ...parts, folder: '' }),
        // The main thread has added the marker when it opened the volume.
        openMarkers: { volumes: [], add: async () => {}, remove: (id) => main.removeMarker(id) },
      },
    );
    engine.resize(0);
    this.running = { engine, buffers: new IoBuffers() };
  }

  async resize(share: number): Promise<void> {
    this.running?.engine.resize(share);
  }

  async load(): Promise<WorkerLoad> {
    const { bytes = 0, hits = 0, misses = 0 } = this.running?.engine.context.cache ?? {};
    return { utilization: this.parts.utilization(), cache: { bytes, hits, misses } };
  }

  async open(request: OpenRequest): Promise<VolumeReport> {
    const { main, running } = this;
    assert(running !== undefined, 'a worker is started before it opens a volume');
    const { engine, buffers } = running;
    const onChange = () => void main.changed(request.instance);
    const acquire = (connection: number) => main.acquire(request.instance, connection);
    const parts = { context: engine.context, buffers, main, onChange, acquire };
    const volume = new WorkerVolume(await reopen(engine, request), parts);
    this.volumes.set(request.instance, volume);
    return volume.report();
  }

  async call({ instance, update, name, values }: VolumeCall): Promise<VolumeReply | undefined> {
    const volume = this.volumes.get(instance);
    if (volume === undefined) return undefined;
    volume.follow(update);
    const running = (async () => await applyCall(volume, name, values))();
    this.calls.add(running);
    const result = await running.finally(() => this.calls.delete(running));
    if (volume.hasLeft) this.volumes.delete(instance);
    return { result, report: volume.report() };
  }

  async stop(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    // The thread may end after this, and must have answered by then.
    await Promise.allSettled(this.calls);
    await running?.engine.close();
  }
}
