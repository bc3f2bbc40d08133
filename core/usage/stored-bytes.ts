/** Records each project's totals in the object store as usage, once an hour. */

import {
  type Clock,
  isFailure,
  type Logger,
  type RoundProgress,
  startJob,
  trackJob,
  type WorkObservers,
} from '#common';
import type { State } from '#core/state';
import { listUsage, type UsageSpan } from './reading.ts';
import { endUsage, setUsage } from './spans.ts';

export interface StoredBytesParts {
  readonly state: State;
  projectIds(): Promise<readonly string[]>;
  totalsOf(
    projectId: string,
  ): Promise<Readonly<Record<'containers' | 'objects' | 'bytes', number>>>;
  /** Durable storage for the cursor of a round. */
  readonly notes: {
    readCursor(name: string): Promise<string | undefined>;
    writeCursor(name: string, text: string): Promise<unknown>;
  };
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

const hourUs = 3_600_000_000;
/** The delay after a start or a failed round. */
const restUs = 300_000_000;
const checkEveryMs = 10_000;
const cursorNote = 'stored bytes';
/** The cursor is stored this often, so a short round stores no cursor. */
const saveEveryMs = 10_000;
/** More failures than this indicate an outage of the storage, not of single accounts. */
const failuresMax = 10;
const pageSpans = 1_000;
const kind = 'object-storage';

/** Runs a round at each full hour. Rounds are idempotent, so several API nodes may run them. */
export function followStoredBytes(parts: StoredBytesParts, opened: AsyncDisposableStack): void {
  let dueUs = parts.clock.nowUs() + restUs;
  const job = trackJob(parts.observers, { name: 'usage' });
  const running = startJob(
    {
      name: 'stored-bytes',
      step: async (signal) => {
        const nowUs = parts.clock.nowUs();
        // More than an hour ahead: the clock was set back.
        if (nowUs < dueUs && dueUs - nowUs <= hourUs) return 'idle';
        dueUs = nowUs + restUs;
        await writeStoredBytes(parts, { signal, report: job.report }).finally(() =>
          job.report(undefined),
        );
        dueUs = (Math.floor(nowUs / hourUs) + 1) * hourUs;
        return 'idle';
      },
    },
    {
      clock: parts.clock,
      log: parts.log,
      observers: parts.observers,
      restRatio: 1,
      idleMs: checkEveryMs,
      isPoll: true,
    },
  );
  opened.defer(() => running.stop().then(job.close));
}

interface Round {
  readonly signal?: AbortSignal;
  readonly report?: (progress: RoundProgress) => void;
}

/** Visits every project once, beginning where an interrupted round stopped. */
export async function writeStoredBytes(
  parts: Omit<StoredBytesParts, 'log' | 'observers'>,
  { signal, report }: Round = {},
): Promise<void> {
  const { notes, clock } = parts;
  const recorded = await recordedProjects(parts);
  const all = [...new Set([...(await parts.projectIds()), ...recorded])].sort();
  let cursor = (await notes.readCursor(cursorNote)) ?? '';
  const projects = [...all.filter((id) => id > cursor), ...all.filter((id) => id <= cursor)];
  const failures: unknown[] = [];
  let savedMs = clock.monotonicMs();
  for (const [done, projectId] of projects.entries()) {
    if (signal?.aborted) return;
    report?.({ done, total: projects.length, unit: 'projects' });
    await writeProject(parts, projectId, recorded.has(projectId)).catch((error: unknown) => {
      if (!isFailure(error) || failures.push(error) > failuresMax) throw error;
    });
    if (clock.monotonicMs() - savedMs < saveEveryMs) continue;
    await notes.writeCursor(cursorNote, projectId);
    [cursor, savedMs] = [projectId, clock.monotonicMs()];
  }
  if (cursor !== '') await notes.writeCursor(cursorNote, '');
  if (failures.length > 0) throw failures[0];
}

async function recordedProjects({
  state,
  clock,
}: Pick<StoredBytesParts, 'state' | 'clock'>): Promise<ReadonlySet<string>> {
  const fromUs = clock.latestUs();
  const query = { kind, fromUs, toUs: Number.MAX_SAFE_INTEGER, limit: pageSpans } as const;
  const projects = new Set<string>();
  for (let after: UsageSpan | undefined; ;) {
    const spans = await listUsage(state.db, { ...query, ...(after && { after }) });
    for (const { projectId } of spans) projects.add(projectId);
    if (spans.length < pageSpans) return projects;
    after = spans.at(-1);
  }
}

async function writeProject(
  { state, totalsOf, clock }: Omit<StoredBytesParts, 'log' | 'observers'>,
  projectId: string,
  isRecorded: boolean,
): Promise<void> {
  const { containers, objects, bytes } = await totalsOf(projectId);
  if (containers === 0 && !isRecorded) return;
  const resource = { kind, id: projectId, projectId } as const;
  await state.transaction((tx) =>
    containers === 0
      ? endUsage(tx, resource, clock.latestUs())
      : setUsage(tx, resource, { containers, objects, bytes }, clock.latestUs()),
  );
}
