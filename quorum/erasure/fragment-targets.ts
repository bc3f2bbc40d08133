/** The target devices of one erasure-coded write, and its quorum rule. */
import { largestGroup } from '#ring';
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
  /** With fewer fragments the write fails. With these but no quorum, the blob is replicated. */
  readonly needed: number;
  private readonly core: Core;
  private readonly code: Code;
  private readonly dispersion: Dispersion | undefined;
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

  /** Too many devices are down, full or slow for a quorum, so the blob is replicated at once. */
  get isFutile(): boolean {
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
