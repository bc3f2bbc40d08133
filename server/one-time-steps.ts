/**
 * Brings up to date what an earlier release has stored, apart from the SQL schema. A start runs a
 * step when the part that holds its data has opened. Each step tells from that data whether it is
 * done, because a restored backup or a returning disk can bring the old state back.
 * See docs/formats/README.md.
 */
import { type Clock, isFailure, type Logger, type WorkObservers } from '#common';
import { retry } from '#common/time/retry';
import { openCursors } from '#membership/folder/cursor-files';
import type { DataFolder } from '#membership/folder/data-folder';

/** The parts, with what they offer to their steps. */
interface Parts {
  readonly replicator: { readonly folder: DataFolder };
  readonly storage: { endUpgrade(signal: AbortSignal): Promise<void> };
  readonly verifier: { endHandoffChecks(signal: AbortSignal): Promise<void> };
  readonly gateway: { markInternalContainers(): Promise<void> };
  readonly regions: { findFormerCopies(signal: AbortSignal): Promise<void> };
  readonly 'host-registry': { importHostList(): Promise<void> };
  readonly network: { prepareVipPorts(): Promise<void> };
  readonly volume: {
    readonly credentials: { recordCreators(): Promise<void> };
  };
}

interface Context {
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

interface Step<Name extends keyof Parts> {
  /** Counts from 2, without gaps: step 1 is obsolete. A new step comes last. */
  readonly number: number;
  readonly name: string;
  readonly part: Name;
  /**
   * The step needs a quorum or the other plane, so it retries in the background until it succeeds.
   */
  readonly inBackground?: true;
  run(part: Parts[Name], context: Context & { readonly signal: AbortSignal }): Promise<void>;
}

export const oneTimeSteps: readonly { [Name in keyof Parts]: Step<Name> }[keyof Parts][] = [
  {
    number: 2,
    name: 'Import the list of compute hosts',
    part: 'host-registry',
    run: (registry) => registry.importHostList(),
  },
  {
    number: 3,
    name: 'Remove the default security group from adopted VIP ports',
    part: 'network',
    run: (networks) => networks.prepareVipPorts(),
  },
  {
    number: 4,
    name: 'Remove the former cursors of garbage collection',
    part: 'replicator',
    run: async ({ folder }, { observers }) => {
      const cursors = await openCursors(folder, 'replicator', observers);
      for (const name of ['reclaim-suspects', 'reclaim'])
        if ((await cursors.load(name)) !== undefined) await cursors.save(name, undefined);
    },
  },
  {
    number: 5,
    name: 'Find the buckets that lost a copy with a removed region',
    part: 'regions',
    inBackground: true,
    run: (buckets, { signal }) => buckets.findFormerCopies(signal),
  },
  {
    number: 6,
    name: 'Mark the buckets of volumes and images as internal',
    part: 'gateway',
    inBackground: true,
    run: (gateway) => gateway.markInternalContainers(),
  },
  {
    number: 7,
    name: 'End the checks for handed-off rows',
    part: 'verifier',
    inBackground: true,
    run: (verifier, { signal }) => verifier.endHandoffChecks(signal),
  },
  {
    number: 8,
    name: 'Refuse the previous release once no machine runs it',
    part: 'storage',
    inBackground: true,
    run: (storage, { signal }) => storage.endUpgrade(signal),
  },
  {
    number: 9,
    name: 'Store the creator of each export beside its secret',
    part: 'volume',
    inBackground: true,
    run: ({ credentials }) => credentials.recordCreators(),
  },
];

/**
 * These attempts take about two minutes, in which the other plane and a quorum may still be
 * starting.
 */
const quietAttempts = 8;

/** A failed step fails the opening of its part, unless it runs in the background. */
export async function runOneTimeSteps<Name extends keyof Parts>(
  name: Name,
  part: Parts[Name],
  { clock, log, observers }: Context,
  opened: AsyncDisposableStack,
): Promise<void> {
  const closing = new AbortController();
  opened.defer(() => closing.abort());
  const { signal } = closing;
  const backoff = { clock, firstMs: 1_000, maxMs: 30_000, attemptsMax: Number.POSITIVE_INFINITY };
  for (const step of oneTimeSteps as readonly Step<keyof Parts>[]) {
    if (step.part !== name) continue;
    const run = () => step.run(part, { clock, log, observers, signal });
    const isRetryable = (err: unknown, attempt: number) => {
      if (!isFailure(err) || err.kind === 'bug') return false;
      if (attempt === quietAttempts + 1)
        log.warn({ err, step: step.name }, 'an upgrade step keeps failing, and is still retried');
      return true;
    };
    if (step.inBackground !== true) await run();
    else
      retry({ ...backoff, isRetryable, signal }, run).catch((err: unknown) => {
        if (!signal.aborted)
          log.error({ err, step: step.name }, 'an upgrade step failed; the next start repeats it');
      });
  }
}
