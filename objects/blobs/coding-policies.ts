/** Erasure-coded storage policies: the policies in the settings, and `ec-K-M` for every code. */

import { type BlobRef, type Code, codeOfId } from '#quorum';
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import { storageClassField } from '../rows/storage-class.ts';
import type { CodingPolicy, ObjectSettings } from '../settings.ts';

/** Smaller bodies are replicated, because fragments would cost more than they save. */
const fragmentBytesMin = 16_384;

export const builtInPolicyOf = ({ k, m }: Code): string => `ec-${k}-${m}`;

export function findBuiltInPolicy(name: string): CodingPolicy | undefined {
  const [, k, m] = /^ec-([1-9]\d?)-([1-9]\d?)$/.exec(name) ?? [];
  if (k === undefined) return undefined;
  return { name, code: { k: Number(k), m: Number(m) }, mayShareDevices: false };
}

export class CodingPolicies {
  readonly all: readonly CodingPolicy[];
  private readonly byName: ReadonlyMap<string, CodingPolicy>;
  private readonly deviceCount: () => number;
  private readonly ofClass: ReadonlyMap<string, string>;

  constructor(
    all: readonly CodingPolicy[],
    deviceCount: () => number,
    classes: ObjectSettings['classPolicies'] = [],
  ) {
    this.ofClass = new Map(classes);
    this.all = all;
    this.byName = new Map(this.all.map((policy) => [policy.name, policy]));
    this.deviceCount = deviceCount;
  }

  /** Undefined for a replicated policy. */
  codeOf(policy: string): Code | undefined {
    return this.find(policy)?.code;
  }

  /** The policy of the object's storage class takes precedence over the container's. */
  codeFor(containerPolicy: string, system: Fields | undefined): Code | undefined {
    const name = system?.[storageClassField];
    const policy = name === undefined ? undefined : this.ofClass.get(name);
    // The ring may have shrunk. Replicas are then safer than fragments that share devices.
    if (policy === undefined)
      return this.fits(containerPolicy) ? this.codeOf(containerPolicy) : undefined;
    this.check(policy);
    return this.codeOf(policy);
  }

  /** Like `codeFor`, but undefined where that fails. */
  findCodeFor(containerPolicy: string, system: Fields): Code | undefined {
    const policy = this.ofClass.get(system[storageClassField] ?? '') ?? containerPolicy;
    return this.fits(policy) ? this.codeOf(policy) : undefined;
  }

  /** Refuses a policy whose fragments would share devices, unless it is declared `shared`. */
  check(policy: string): void {
    const coding = this.find(policy);
    if (coding === undefined || this.fits(policy)) return;
    const needed = coding.code.k + coding.code.m;
    const devices = this.deviceCount();
    const message = `The storage policy ${policy} needs ${needed} devices, and there are ${devices}. Add devices or use another policy`;
    throw objectFailure('policy-unavailable', message, { facts: { policy, needed, devices } });
  }

  private find(policy: string): CodingPolicy | undefined {
    return this.byName.get(policy) ?? findBuiltInPolicy(policy);
  }

  private fits(policy: string): boolean {
    const coding = this.find(policy);
    if (coding === undefined || coding.mayShareDevices) return true;
    return this.deviceCount() >= coding.code.k + coding.code.m;
  }
}

/** Undefined if the body is too small for erasure coding. */
export function codeForLength(code: Code | undefined, length: number): Code | undefined {
  return code !== undefined && length >= code.k * fragmentBytesMin ? code : undefined;
}

/** The last blob of a coded body may be small enough for replicas, and still be erasure-coded. */
export function hasCode({ id, length }: BlobRef, code: Code | undefined): boolean {
  const present = codeOfId(id);
  const wanted = present === undefined ? codeForLength(code, length) : code;
  return present?.k === wanted?.k && present?.m === wanted?.m;
}
