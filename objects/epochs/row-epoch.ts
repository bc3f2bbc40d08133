/**
 * The epoch of an object row's version: its container's epoch in the upper 20 bits, and its shard
 * generation in the lower 12 (docs/formats/object-row.md). Each stops rising at its maximum, where
 * rows are ordered by time again.
 */
import { epochOf, type Version } from '#wire';
import type { Container } from '../containers/container-service.ts';

const generations = 2 ** 12;
const containerEpochMax = 2 ** 20 - 1;

export function nextEpoch({ epoch = 0 }: Container): number {
  return Math.min(epoch + 1, containerEpochMax);
}

export function rowEpochOf({ epoch = 0 }: Container): number {
  return epoch * generations;
}

export function inGeneration(rowEpoch: number, generation: number): number {
  return rowEpoch - (rowEpoch % generations) + Math.min(generation, generations - 1);
}

export function containerEpochOf(version: Version | undefined): number {
  return Math.floor(epochOf(version) / generations);
}

/** A row with this version was written under a later versioning state than the container shows. */
export function isOutdatedBy({ epoch = 0 }: Container, version: Version | undefined): boolean {
  return containerEpochOf(version) > epoch;
}
