/** The target devices of one erasure-coded write, and its quorum rule. */
import { largestGroup } from '#ring';
import { rowShare } from '../blobs/blob-places.ts';
import type { Core } from '../core.ts';
import { type Dispersion, isFragmentQuorum } from '../failure-domains.ts';
import {
  chooseHandoffs,
  countingHandoffs,
  type HandoffChoice,
  type ReplaceFailed,
} from '../handoff.ts';
import type { Replica } from '../replica.ts';
import { type Code, fragmentsToWrite } from './code.ts';
import type { CodedKey, FragmentLocator } from './fragment-locator.ts';

export class FragmentTargets {
  readonly owners: readonly Replica[];
  readonly spare: ReplaceFailed;
  /** With fewer fragments the write fails. With this many but no quorum, the blob is replicated. */
  readonly needed: number;
  private readonly core: Core;
  private readonly code: Code;
  private readonly dispersion: Dispersion | undefined;
  private readonly hasReplicas: boolean;
  private readonly mayReplicate: boolean;
  private readonly choice: HandoffChoice;

  constructor(core: Core, places: FragmentLocator, key: CodedKey) {
    const { code, hash } = key;
    this.core = core;
    this.code = code;
    this.owners = places.owners(key);
    const devices = this.owners.map(({ device }) => device);
    // A single replica is no substitute for fragments.
    const hasReplicas = core.ownersOf(hash).length > 1;
    const dispersion = hasReplicas ? core.domains.ofFragments(code, devices) : undefined;
    this.hasReplicas = hasReplicas;
    this.dispersion = dispersion;
    // As with 3+1, where one bad disk would stop writes in a ring without handoffs.
    const needsEveryDevice = devices.length - largestGroup(devices) < fragmentsToWrite(code);
    this.mayReplicate = dispersion !== undefined || (hasReplicas && needsEveryDevice);
    this.needed = this.mayReplicate ? code.k : fragmentsToWrite(code);
    this.choice = { targets: this.owners, dispersion, candidates: () => places.handoffs(key) };
    this.spare = countingHandoffs(core, chooseHandoffs(core, this.choice));
  }

  isQuorum(holders: readonly Replica[]): boolean {
    return isFragmentQuorum(this.code, holders, this.dispersion);
  }

  /** False if the blob is to be replicated at once. */
  admits(bytes: number): boolean {
    if (this.isFutile) return false;
    // A code that is too wide for the hard disks must not take the space of the rows.
    const ssds = this.owners.filter(({ device }) => this.core.placement.ssds?.has(device));
    if (this.hasReplicas && !ssds.every((one) => one.leavesFree(rowShare, 0))) return false;
    for (const one of ssds) one.noteWrite(bytes / this.code.k);
    return true;
  }

  /** Too many devices are down, full or slow for a quorum. */
  private get isFutile(): boolean {
    if (!this.mayReplicate) return false;
    const spare = chooseHandoffs(this.core, this.choice);
    const orSpare = (target: Replica | undefined): Replica | [] => {
      if (target === undefined) return [];
      return target.isSuspended || target.isSilent || target.isFull
        ? orSpare(spare(target))
        : target;
    };
    const usable = this.owners.flatMap(orSpare).filter((target) => !target.isStraggler);
    return !this.isQuorum(usable);
  }
}
