/** Polls each monitor on schedule. One that hangs or fails does not delay the others. */
import { Failure, messageOf, type RunningJob, startJob } from '#common';
import type { MeteringCore } from '../core.ts';
import { RemoteWriter } from '../prometheus/remote-writer.ts';
import { resourceIdOf } from '../resources/resource-rows.ts';
import type { Monitor, Sample } from './monitor.ts';
import { builtInCreator, Recorder } from './recorder.ts';

const pollMs = 1_000;
const recordsAtOnce = 32;
const leadUsMax = 10_000_000;

export interface RunningMonitors {
  stop(): Promise<void>;
}

export type Recording = Pick<Recorder, 'record' | 'end'>;

export function startMonitors(core: MeteringCore, monitors: readonly Monitor[]): RunningMonitors {
  const recorder = new Recorder(core);
  const isSent = core.settings.remoteWriteUrl !== '';
  const remote = isSent ? new RemoteWriter(core) : undefined;
  const recording: Recording = {
    record: async (sample, timeUs) => {
      const id = await recorder.record(sample, timeUs);
      remote?.take(id, sample, timeUs);
      return id;
    },
    end: (...ended) => recorder.end(...ended),
  };
  const jobs = [
    ...(remote === undefined ? [] : [remote.start()]),
    ...monitors.map((monitor) => startMonitor(core, recording, monitor)),
  ];
  return {
    stop: async () => {
      await Promise.all(jobs.map((job) => job.stop()));
    },
  };
}

function startMonitor(core: MeteringCore, recorder: Recording, monitor: Monitor): RunningJob {
  const everyUs = monitor.everySeconds * 1_000_000;
  // Polls shortly before a period ends, so that alarms see its measure in time.
  const leadUs = Math.min(leadUsMax, everyUs / 6);
  const next = () => (Math.floor((core.nowUs() + leadUs) / everyUs) + 1) * everyUs - leadUs;
  let dueUs = next();
  const work = {
    name: `monitor ${monitor.name}`,
    lastError: undefined as unknown,
    step: async (signal: AbortSignal) => {
      // The clock may have been set back.
      dueUs = Math.min(dueUs, next());
      if (core.nowUs() < dueUs) return 'idle' as const;
      dueUs = next();
      try {
        await unlessStopped(sweep(core, recorder, monitor, signal), signal);
        work.lastError = undefined;
      } catch (error) {
        if (signal.aborted) throw error;
        core.log.error({ err: error, worker: work.name }, 'background step failed');
        // A new object each time: a plug-in may throw the same one again.
        work.lastError = new Error(messageOf(error), { cause: error });
      }
      return 'idle' as const;
    },
  };
  return startJob(work, {
    clock: core.clock,
    log: core.log,
    observers: core.observers,
    restRatio: 1,
    idleMs: pollMs,
  });
}

export async function sweep(
  core: MeteringCore,
  recorder: Recording,
  monitor: Monitor,
  signal: AbortSignal,
): Promise<void> {
  const timeUs = core.nowUs();
  const present = new Set<string>();
  const writing = new Set<Promise<void>>();
  const failures: unknown[] = [];
  const record = async (sample: Sample) => {
    // A resource has not ended when its sample cannot be stored.
    present.add(resourceIdOf(sample.id, builtInCreator));
    await recorder.record(sample, timeUs);
  };
  for await (const sample of monitor.look(signal)) {
    if (signal.aborted) return;
    const write = record(sample)
      .catch((error: unknown) => void failures.push(error))
      .finally(() => writing.delete(write));
    writing.add(write);
    if (writing.size >= recordsAtOnce) await Promise.race(writing);
  }
  await Promise.all(writing);
  for (const type of monitor.tellsAll) await recorder.end(type, present, timeUs);
  if (failures.length > 0) throw failures[0];
}

/** A plug-in may hang, which must not block shutdown. */
async function unlessStopped(work: Promise<void>, signal: AbortSignal): Promise<void> {
  let stop = () => {};
  const stopped = new Promise<never>((_, reject) => {
    stop = () =>
      reject(
        new Failure(
          'closed',
          'monitor-stopped',
          'The monitor was stopped because the cloud is shutting down',
        ),
      );
  });
  signal.addEventListener('abort', stop);
  try {
    await Promise.race([work, stopped]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}
