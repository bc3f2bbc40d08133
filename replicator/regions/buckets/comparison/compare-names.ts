/**
 * Finds the names for which a peer does not hold what this copy holds, from any region.
 *
 * 1. Read the digests of about 16,000 names, and divide them into 64 groups.
 * 2. Send the range of the names, and one digest for each group.
 * 3. The peer reads the same range, and returns its names' digests in the groups that differ.
 *
 * Names that only the peer has are found by the peer's own comparison.
 */
import { isDeepStrictEqual } from 'node:util';
import { compareUtf8 } from '#common';
import { type Container, isAtHome, type ObjectContext, type ScanPage } from '#objects';
import {
  compareRevisions,
  getRegions,
  type RegionCopy,
  sharedField,
  sharedOf,
} from '#objects/for-replicator';
import type { BucketSettings, BucketSite, GroupedRange, RangeAnswer } from '../bucket-calls.ts';
import { announce, bucketRef, reviseRegions, settingsOf } from '../bucket-settings.ts';
import { afterName, digestLength, digestOf, type NameDigest, readDigests } from './name-digests.ts';

export interface CopyPair {
  readonly container: Container;
  readonly to: RegionCopy;
}

const pageWindows = 16;
/**
 * The peer may have more rows in the range. Beyond this many windows, the peer reports where it
 * stopped.
 */
const answerWindows = 1.5 * pageWindows;
/** Precedes the next name in a position. */
const positionMark = '0\0';

/**
 * The first position is empty. A position that release 0.3 stored has no mark, and starts again.
 */
export async function scanDifferences(
  site: BucketSite,
  pair: CopyPair,
  position: string,
): Promise<ScanPage> {
  const from = position.startsWith(positionMark) ? position.slice(positionMark.length) : '';
  return await scanNames(site, pair, from);
}

async function scanNames(site: BucketSite, pair: CopyPair, from: string): Promise<ScanPage> {
  const { container, to } = pair;
  const ours = await readDigests(site.context, container, { from, windows: pageWindows });
  const [first, last] = [ours.names.at(0), ours.names.at(-1)];
  const range = { from: first?.name ?? from, until: last ? afterName(last.name) : from };
  const groups = [...groupsOf(ours.names)].map(([key, digests]) => key + digestOf(digests));
  const answer = await site.link
    .call(to.region, false)
    .compareNames(bucketRef(container), { ...range, groups: groups.join('') });
  if (from === '') await repairSettings(site, pair);
  const theirs = new Set(split(answer.digests, digestLength));
  const isCompared = (name: string) =>
    answer.next === undefined || compareUtf8(name, answer.next) < 0;
  const differing = ours.names.filter(
    ({ name, digest }) =>
      answer.differing.includes(groupOf(digest)) && !theirs.has(digest) && isCompared(name),
  );
  const next = answer.next ?? ours.next;
  return { names: differing.map(({ name }) => name), next: next && positionMark + next };
}

/** Step 3. */
export async function answerRange(
  context: ObjectContext,
  container: Container,
  range: GroupedRange,
): Promise<RangeAnswer> {
  const { names, next } = await readDigests(context, container, {
    ...range,
    windows: answerWindows,
  });
  const ours = groupsOf(names);
  const differing = split(range.groups, 1 + digestLength)
    .filter((group) => group.slice(1) !== digestOf(ours.get(groupOf(group)) ?? ''))
    .map(groupOf);
  const digests = differing.map((key) => ours.get(key) ?? '');
  return { differing: differing.join(''), digests: digests.join(''), next };
}

/**
 * A copy fetches only higher revisions, so the home replaces other settings by raising its own
 * revision.
 */
async function repairSettings(site: BucketSite, { container, to }: CopyPair): Promise<void> {
  if (!isAtHome(container)) return;
  const { settings } = await site.link.call(to.region, true).report(bucketRef(container));
  const contentOf = ({ metadata, system: { [sharedField]: _, ...system } }: BucketSettings) => ({
    metadata,
    system,
  });
  if (
    settings !== undefined &&
    compareRevisions(sharedOf(settings.system), getRegions(container)) === 0 &&
    !isDeepStrictEqual(contentOf(settings), contentOf(settingsOf(container)))
  )
    await announce(site, await reviseRegions(site, container, () => ({})));
}

const groupOf = (digest: string): string => digest.charAt(0);

function groupsOf(names: readonly NameDigest[]): Map<string, string> {
  const groups = new Map<string, string>();
  for (const { digest } of names)
    groups.set(groupOf(digest), (groups.get(groupOf(digest)) ?? '') + digest);
  return groups;
}

const split = (text: string, length: number): string[] =>
  Array.from({ length: text.length / length }, (_, at) =>
    text.slice(at * length, (at + 1) * length),
  );
