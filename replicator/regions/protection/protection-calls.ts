/**
 * The calls behind `pileus region protect`. Each region restores the copies of its own resources.
 *
 * 1. Every region starts the missing copies. That is idempotent, and needs no record of its own.
 * 2. The regions are polled until none lists a copy that is still being filled.
 * 3. The copies that are still missing then get two more attempts, because a failure may be
 *    transient.
 *
 * One call lasts a few seconds, and the command repeats it. So nothing polls after an interruption.
 */
import { LRUCache } from 'lru-cache';
import {
  Failure,
  isFailure,
  KeyedLocks,
  pollUntil,
  type Random,
  randomHex,
  unlessLate,
} from '#common';
import type { JoinedRegions } from '../joined-regions.ts';
import type { ProtectArguments, ProtectionHandlers } from './call-table.ts';
import {
  lineOf,
  type ProtectionBoard,
  type ProtectionBoardParts,
  summaryResourcesMax,
} from './protection-board.ts';
import type { Replacement } from './protection-interfaces.ts';
import type {
  ProtectionOutcome,
  RegionProtection,
  UnderReplicatedLine,
} from './protection-status.ts';
import { protectedKinds } from './protection-text.ts';

export interface ProtectionCallParts extends ProtectionBoardParts {
  readonly regions: Pick<
    JoinedRegions,
    'self' | 'list' | 'isReachable' | 'offer' | 'of' | 'announce'
  >;
  readonly board: ProtectionBoard;
  readonly random: Random;
}

interface Restoration {
  readonly replacements: readonly Replacement[];
  readonly abandoned: readonly string[];
}

interface PeerCalls {
  /** False while the restoration runs: ask again with the same ID. */
  restore(id: string, restoration: Restoration): Promise<boolean>;
  progress(): Promise<RegionProtection>;
}

const service = 'protection';
const pollMs = 500;
const callMs = 5_000;
/** A region that has just joined needs a moment to connect to the others. */
const connectMsMax = 15_000;
const attemptsMax = 3;
const retryMs = 2_000;
const pageRows = 100;
const runsMax = 16;

const invalid = (message: string): Failure => new Failure('invalid', 'bad-arguments', message);

export function protectionCalls(parts: ProtectionCallParts): ProtectionHandlers {
  const { regions } = parts;
  const own = ownCalls(parts);
  regions.offer(service, () => own);
  const at = (region: string): PeerCalls =>
    region === regions.self.name ? own : regions.of(region, service, { urgent: true });
  return {
    'region-protect': (args) => protect(parts, args, at),
    'region-under-replicated': async ({ kind, after = '', limit }) => {
      const page = await parts.kinds()?.[kind].list(after, limit);
      return page?.resources.map((one) => lineOf(kind, one)) ?? [];
    },
  };
}

async function protect(
  parts: ProtectionCallParts,
  args: ProtectArguments,
  at: (region: string) => PeerCalls,
): Promise<ProtectionOutcome> {
  const { regions, clock, random } = parts;
  const restoration = planRestoration(parts, args);
  const names = [regions.self, ...regions.list()].map(({ name }) => name);
  const visit = async (region: string, restores: boolean): Promise<RegionProtection> => {
    const id = randomHex(random, 8);
    try {
      const polling = { clock, everyMs: 0, limitMs: Infinity };
      if (restores) await pollUntil(polling, () => at(region).restore(id, restoration));
      return await at(region).progress();
    } catch (error) {
      if (!isFailure(error)) throw error;
      const nothing = { buckets: 0, volumes: 0, resources: [], remedy: null };
      return { ...nothing, region, state: 'blocked', error: error.sentence };
    }
  };
  const isFirst = args.resumes !== true;
  if (isFirst) await untilConnected(parts, names).then(() => regions.announce());
  let found = await Promise.all(names.map((region) => visit(region, isFirst)));
  const endMs = clock.monotonicMs() + callMs;
  for (let attempts = 1; ;) {
    if (found.every(({ state }) => state === 'protected'))
      return { state: 'protected', regions: found };
    const isBusy = found.some(({ state }) => state === 'restoring' || state === 'unstarted');
    if (isBusy ? clock.monotonicMs() > endMs : attempts++ >= attemptsMax)
      return { state: isBusy ? 'restoring' : 'blocked', regions: found };
    await clock.sleep(isBusy ? pollMs : retryMs);
    const due = isBusy ? 'unstarted' : 'blocked';
    found = await Promise.all(found.map(({ region, state }) => visit(region, state === due)));
  }
}

/** Without `--replace`, a joined region replaces the removed region whose name it has. */
function planRestoration(
  { store: { directory } }: ProtectionCallParts,
  { replace = [], without: abandoned = [] }: ProtectArguments,
): Restoration {
  const joined = directory.regions.map(({ name }) => name);
  const removed = [...new Set(directory.removed.map(({ name }) => name))];
  const named = [...replace.map(({ lost }) => lost), ...abandoned];
  for (const [at, lost] of named.entries()) {
    if (named.indexOf(lost) < at) throw invalid(`Region ${lost} is named twice. Name it once`);
    if (removed.includes(lost)) continue;
    throw invalid(
      joined.includes(lost)
        ? `Region ${lost} is still joined. If it is gone for good, run pileus region remove ${lost} --lost`
        : `No region ${lost} was removed. The removed regions are: ${removed.join(', ') || 'none'}`,
    );
  }
  const unknown = replace.find(({ by }) => !joined.includes(by));
  if (unknown !== undefined)
    throw invalid(`There is no region ${unknown.by}. The regions are: ${joined.join(', ')}`);
  const namesakes = removed.filter((name) => joined.includes(name) && !named.includes(name));
  const replacements = [...replace, ...namesakes.map((name) => ({ lost: name, by: name }))];
  return { replacements, abandoned };
}

/** A region that stays unreachable fails the calls to it, and holds up no other region. */
async function untilConnected(
  { regions, clock }: ProtectionCallParts,
  names: readonly string[],
): Promise<void> {
  await pollUntil({ clock, everyMs: pollMs, limitMs: connectMsMax }, () =>
    names.every((name) => name === regions.self.name || regions.isReachable(name)),
  );
}

function ownCalls(parts: ProtectionCallParts): PeerCalls {
  const runs = new LRUCache<string, Promise<boolean>>({ max: runsMax });
  const lock = new KeyedLocks();
  const restore = async ({ replacements, abandoned }: Restoration) => {
    await untilConnected(
      parts,
      replacements.map(({ by }) => by),
    );
    const outcomes = await Promise.allSettled(
      Object.values(parts.kinds() ?? {}).map((kind) => kind.restore(replacements, abandoned)),
    );
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    return true;
  };
  return {
    restore: async (id, restoration) => {
      const run = runs.get(id) ?? lock.within('', () => restore(restoration));
      runs.set(id, run);
      return (await unlessLate(parts.clock, callMs, run)) ?? false;
    },
    progress: () => progressOf(parts),
  };
}

/** Reads further pages only while every resource so far is blocked. */
async function progressOf({
  kinds,
  regions,
  board,
}: ProtectionCallParts): Promise<RegionProtection> {
  const totals = { bucket: 0, volume: 0 };
  const resources: UnderReplicatedLine[] = [];
  const states = new Set<RegionProtection['state']>();
  const stateOf = ({ restoring, error }: UnderReplicatedLine) =>
    restoring ? 'restoring' : error === null ? 'unstarted' : 'blocked';
  for (const kind of protectedKinds)
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = await kinds()?.[kind].list(after, pageRows);
      const lines: UnderReplicatedLine[] = page?.resources.map((one) => lineOf(kind, one)) ?? [];
      totals[kind] = page?.total ?? 0;
      if (after === '') resources.push(...lines.slice(0, summaryResourcesMax));
      for (const line of lines) states.add(stateOf(line));
      const isBlocked = lines.every((line) => stateOf(line) === 'blocked');
      after = isBlocked && lines.length === pageRows ? lines.at(-1)?.name : undefined;
    }
  // A summary that is older than the command's result would contradict it.
  board.expire();
  const order = ['unstarted', 'restoring', 'blocked'] as const;
  return {
    region: regions.self.name,
    state: order.find((state) => states.has(state)) ?? 'protected',
    buckets: totals.bucket,
    volumes: totals.volume,
    resources,
    remedy: board.remedyFor(resources),
    error: null,
  };
}
