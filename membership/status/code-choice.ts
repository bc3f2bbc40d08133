/** Which erasure code suits the hardware, and what a code survives on it. Pure. */
import { Failure } from '#common';
import type { Code } from '#quorum';
import { dispersedClasses, limitedTo, Ring } from '#ring';
import { weightedDevices } from '../ring/code-width.ts';
import { domainsOf, type FailureDomain, isSmaller, type Sites } from '../ring/failure-domains.ts';
import { drivesOf } from '../ring/hardware.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import { findLowering, intact, largestDomain, survivedDomain } from './survival.ts';

export interface CodeForecast {
  readonly code: Code;
  /** The largest domain of which any one may be lost with enough fragments left. */
  readonly survives: FailureDomain | null;
  /**
   * What the code should survive: as much as the replicas, and one of several machines or disks.
   */
  readonly largest: FailureDomain;
  /** What the replicas survive and this code does not. */
  readonly lowers?: string | undefined;
}

interface Hardware {
  readonly ring: Ring;
  readonly sites: Sites;
}

/**
 * The first group has the codes that survive two failed disks, as three replicas do. Narrow codes
 * come first.
 */
const candidates: readonly (readonly Code[])[] = [
  [2, 3, 4, 6].map((k) => ({ k, m: 2 })).concat({ k: 8, m: 3 }),
  [2, 3].map((k) => ({ k, m: 1 })),
];
/** A wider code reads more disks, so it must hold this much more data. */
const gainMin = 1.05;

/** The code that holds the most data, among the codes that survive what they should. */
export function chooseCode(hardware: Hardware): CodeForecast {
  const width = weightedDevices(hardware.ring);
  const fitting = candidates.map((codes) =>
    codes
      .filter(({ k, m }) => k + m <= width)
      .map((code) => judgeCode(hardware, code))
      .filter(({ survives, largest }) => !isSmaller(survives, largest)),
  );
  // A code that keeps its data may still lack the spare device to take new objects meanwhile.
  const harmless = fitting.map((some) => some.filter(({ lowers }) => lowers === undefined));
  // A wider code would store a hard disk's share on an SSD.
  const bulk = harmless.map((some) => some.filter(({ code }) => isOnHardDisks(hardware, code)));
  const groups = [...bulk, ...harmless, ...fitting];
  const [first, ...others] = groups.find(({ length }) => length > 0) ?? [];
  if (first === undefined) {
    const domain = goalOf(hardware);
    const message = `No erasure code survives the loss of a ${domain} here. Add a ${domain}, keep replicas, or name a code such as \`--erasure 2+1\``;
    throw new Failure('conflict', 'no-code-fits', message);
  }
  const holds = ({ code }: CodeForecast) => holdingsOf(hardware, code);
  return others.reduce((best, one) => (holds(one) > gainMin * holds(best) ? one : best), first);
}

export function judgeCode(hardware: Hardware, code: Code): CodeForecast {
  const { ring, sites } = hardware;
  const [needed, width] = [code.k + code.m, weightedDevices(ring)];
  if (needed > width) {
    const message = `The erasure code ${code.k}+${code.m} needs ${needed} devices, and there are ${width}. Add disks, or use \`--erasure\` without a code`;
    throw new Failure('conflict', 'no-code-fits', message);
  }
  const survives = largestDomain(
    domainsOf(ring, sites),
    ({ devices: lost }) => exposureOf(ring).effectOn(code, { lost, missing: lost }) !== 'lost',
  );
  // The code is compared with replicas alone, or one bucket's weak code would let every other code
  // pass.
  const lowers = findLowering(intact(ring, []), intact(ring, [code]), sites);
  return { code, survives, largest: goalOf(hardware), lowers };
}

/**
 * Replicas on two machines need the first machine to serve, but a copy survives that machine's
 * loss, and so must a code.
 */
function goalOf({ ring, sites }: Hardware): FailureDomain {
  const used = domainsOf({ devices: ring.devices.filter((one) => one?.weight) }, sites);
  const several = used.machine.length > 1 ? 'machine' : used.disk.length > 1 ? 'disk' : 'device';
  const ofReplicas = survivedDomain(intact(ring, []), domainsOf(ring, sites)) ?? 'device';
  return isSmaller(several, ofReplicas) ? ofReplicas : several;
}

const devicesOf = ({ devices }: Ring) => devices.flatMap((one) => one ?? []);

/** Whether the code's table will leave the SSDs out. */
function isOnHardDisks({ ring, sites }: Hardware, { k, m }: Code): boolean {
  const spread = { devices: devicesOf(ring), width: k + m, driveOf: drivesOf(sites.disks) };
  return ring.classes?.includes('hdd') === true && dispersedClasses(spread).includes('hdd');
}

function withoutSsds(ring: Ring): Ring {
  const byId = new Map(limitedTo(devicesOf(ring), 'hdd').map((one) => [one.id, one]));
  return new Ring({ ...ring, devices: ring.devices.map((_, id) => byId.get(id)) });
}

/** The data that fills the first device, in units of weight. */
function holdingsOf(hardware: Hardware, code: Code): number {
  const { ring } = hardware;
  const placed = isOnHardDisks(hardware, code) ? withoutSsds(ring) : ring;
  const shares = [...exposureOf(placed).fragmentShares(code)];
  return Math.min(...shares.map(([id, share]) => (ring.devices[id]?.weight ?? 0) / share));
}
