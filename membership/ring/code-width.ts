/** The erasure codes in use, and whether the ring has k + m devices with weight for each. */

import { Failure } from '#common';
import type { Census, CodingPolicy } from '#objects';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import type { Growth, RingView } from '#ring';
import type { Membership } from '../membership.ts';

export interface CodesInUse {
  /** The codes of stored blobs, whether or not the settings still declare them. */
  readonly stored: readonly Code[];
  readonly policies: readonly CodingPolicy[];
}

export const weightedDevices = ({ devices }: Pick<RingView, 'devices'>): number =>
  devices.filter((device) => device !== undefined && device.weight > 0).length;

export interface CodeSources {
  readonly membership: { readonly view: RingView };
  readonly replicator: Pick<Replicator, 'status'>;
  readonly policies: readonly CodingPolicy[];
  readonly census?: Pick<Census, 'latest' | 'listCodes'> | undefined;
}

/**
 * The codes of stored blobs, and the codes of the storage policies and buckets that fit the ring.
 */
export function codesInUse(
  { replicator, policies, membership, census }: CodeSources,
  ring = membership.view,
  ofBuckets: readonly Code[] = census?.latest?.codes ?? [],
): Code[] {
  const fits = (code: Code) => widthOf(code) <= weightedDevices(ring);
  const usable = policies.filter(({ code, mayShareDevices }) => mayShareDevices || fits(code));
  const stored = replicator.status().fragments.codes;
  return [...stored, ...usable.map(({ code }) => code), ...ofBuckets.filter(fits)];
}

/**
 * Called before a change is judged. The replicator learns of a bucket's code only from its blobs.
 */
export async function bucketCodes({ census }: Pick<CodeSources, 'census'>): Promise<Code[]> {
  return (await census?.listCodes()) ?? [];
}

/**
 * What the next ring is built for; undefined while an older release runs. A code that is missed
 * keeps its formula, by which all its fragments move in the first wave.
 */
export async function findGrowth(
  sources: Omit<CodeSources, 'membership' | 'replicator'> & {
    readonly membership: Pick<Membership, 'view' | 'devices' | 'mayGrow'>;
    readonly replicator: Pick<Replicator, 'status' | 'learnCodes'>;
  },
  ofBuckets: readonly Code[],
): Promise<Growth | undefined> {
  const { membership, replicator, policies } = sources;
  if (!membership.mayGrow) return undefined;
  const responsive = [...membership.devices].filter(
    ([, one]) => one.contact?.isResponsive !== false,
  );
  await replicator.learnCodes(responsive.map(([id]) => id));
  const codes = [...codesInUse(sources), ...ofBuckets, ...policies.map(({ code }) => code)];
  return { widths: codes.map(widthOf) };
}

/** Refuses a ring that takes devices away from blobs that need them. */
export async function checkShrink(
  change: { readonly from: number; readonly to: number },
  policies: readonly CodingPolicy[],
  storedCodes: () => Promise<readonly Code[]>,
): Promise<void> {
  if (change.to >= change.from) return;
  const [code] = tooWide({ stored: await storedCodes(), policies }, change.to);
  if (code === undefined) return;
  throw new Failure(
    'conflict',
    'ring-too-small',
    `Objects are stored with ${nameOf(code, policies)}, which needs ${widthOf(code)} devices, and this change leaves ${change.to}. Add a device first, move or delete the objects, or ${sharing(code, policies)}`,
  );
}

/** Stored blobs whose fragments share devices although no policy allows it. */
export function widthProblems(codes: CodesInUse, devices: number): string[] {
  return tooWide(codes, devices).map(
    (code) =>
      `objects are stored with ${nameOf(code, codes.policies)}, which needs ${widthOf(code)} devices, and the ring has ${devices}: one failed device loses several fragments. Remedy: add a device, or ${sharing(code, codes.policies)}`,
  );
}

/** Policies that fit the ring before a change and not after it. */
export function policiesLost(
  { from, to }: { readonly from: number; readonly to: number },
  policies: readonly CodingPolicy[],
): string[] {
  return policies
    .filter(
      ({ code, mayShareDevices }) =>
        !mayShareDevices && to < widthOf(code) && widthOf(code) <= from,
    )
    .map(({ name }) => name);
}

function tooWide({ stored, policies }: CodesInUse, devices: number): Code[] {
  return stored.filter(
    (code) =>
      widthOf(code) > devices &&
      !policiesOf(code, policies).some(({ mayShareDevices }) => mayShareDevices),
  );
}

export const widthOf = ({ k, m }: Code): number => k + m;

const policiesOf = ({ k, m }: Code, policies: readonly CodingPolicy[]) =>
  policies.filter(({ code }) => code.k === k && code.m === m);

function nameOf(code: Code, policies: readonly CodingPolicy[]): string {
  const names = policiesOf(code, policies).map(({ name }) => name);
  const policy = names.length === 0 ? '' : ` (storage policy ${names.join(', ')})`;
  return `the erasure code ${code.k}+${code.m}${policy}`;
}

function sharing(code: Code, policies: readonly CodingPolicy[]): string {
  const name = policiesOf(code, policies)[0]?.name ?? 'NAME';
  return `accept the risk with ${name}=${code.k}+${code.m}=shared in proxy.erasurePolicies`;
}
