/**
 * Fills a new ring so that every device and domain meets its quota exactly.
 *
 * Partitions are assigned one by one, from the root down. A domain that needs `c` more replicas
 * from the `m` remaining partitions gets n = floor(c / m) or ceil(c / m) replicas of the current
 * partition.
 *
 * Either way, (c - n) / (m - 1) stays between the floor and the ceiling of c / m, so every choice
 * can be completed and may be random. No device gets two replicas of a partition, because its c / m
 * is at most 1. Randomness pairs each device with many others, which then share the work of
 * replacing it.
 */

import { assert, type Random } from '#common';
import type { Tree } from './tree.ts';

export interface AssignmentInput {
  readonly tree: Tree;
  readonly quotas: Int32Array;
  /** Rows to be filled; the last one may be shorter. */
  readonly rows: readonly Uint16Array[];
  readonly random: Random;
}

export function assignInitial(input: AssignmentInput): void {
  const { rows, random } = input;
  const partitions = (rows[0] as Uint16Array).length;
  const assigner = new Assigner(input, partitions);
  const shortest = (rows.at(-1) as Uint16Array).length;
  const ids = new Int32Array(rows.length);
  for (let partition = 0; partition < partitions; partition++) {
    const replicas = partition < shortest ? rows.length : rows.length - 1;
    assigner.deal(replicas, partitions - partition, ids);
    // Readers try the rows in order, so shuffling keeps them from favoring one region.
    for (let replica = replicas - 1; replica >= 0; replica--) {
      const other = random.below(replica + 1);
      (rows[replica] as Uint16Array)[partition] = ids[other] as number;
      ids[other] = ids[replica] as number;
    }
  }
  assigner.checkEmpty();
}

class Assigner {
  private readonly tree: Tree;
  private readonly quotas: Int32Array;
  private readonly partitions: number;
  private readonly owed: Int32Array;
  private readonly random: Random;
  /** By domain: its replicas of the current partition. */
  private readonly given: Int32Array;
  private readonly extra: Int32Array;
  private ids: Int32Array = new Int32Array(0);
  private count = 0;

  constructor({ tree, quotas, random }: AssignmentInput, partitions: number) {
    this.tree = tree;
    this.quotas = quotas;
    this.partitions = partitions;
    this.owed = quotas.slice();
    this.random = random;
    this.given = new Int32Array(tree.domains);
    this.extra = new Int32Array(tree.domains);
  }

  deal(replicas: number, partitionsLeft: number, ids: Int32Array): void {
    this.ids = ids;
    this.count = 0;
    this.owed[0] = (this.owed[0] as number) - replicas;
    this.descend(0, replicas, partitionsLeft);
    assert(this.count === replicas, 'each replica is dealt to a device');
  }

  checkEmpty(): void {
    // Invariant: every device and domain of a new ring holds exactly its quota.
    assert(
      this.owed.every((remaining) => remaining === 0),
      'every quota is met when all partitions are dealt',
    );
  }

  private descend(domain: number, replicas: number, left: number): void {
    const { tree, owed, given } = this;
    const start = tree.firstChild[domain] as number;
    const end = tree.firstChild[domain + 1] as number;
    if (start === end) {
      // Invariant: a partition's replicas are on distinct devices.
      assert(replicas === 1, 'a device holds one replica of a partition');
      this.ids[this.count++] = tree.deviceAt[domain] as number;
      return;
    }
    this.split(start, end, replicas, left);
    for (let child = start; child < end; child++) {
      const share = given[child] as number;
      const excess = share * this.partitions - (this.quotas[child] as number);
      // Invariant: a domain holds the floor or the ceiling of its average per partition.
      assert(Math.abs(excess) < this.partitions, 'a new ring has the best dispersion');
      if (share === 0) continue;
      owed[child] = (owed[child] as number) - share;
      this.descend(child, share, left);
    }
  }

  /** Assigns the floors, then the rest at random, weighted by each child's remainder. */
  private split(start: number, end: number, replicas: number, left: number): void {
    const { owed, given, extra } = this;
    let rest = replicas;
    let remainders = 0;
    for (let child = start; child < end; child++) {
      const due = owed[child] as number;
      const floor = due < left ? 0 : Math.floor(due / left);
      const remainder = due - floor * left;
      given[child] = floor;
      extra[child] = remainder;
      rest -= floor;
      remainders += remainder;
    }
    for (; rest > 0; rest--) {
      let ticket = this.random.below(remainders);
      let child = start;
      while (ticket >= (extra[child] as number)) ticket -= extra[child++] as number;
      given[child] = (given[child] as number) + 1;
      remainders -= extra[child] as number;
      extra[child] = 0;
    }
  }
}
