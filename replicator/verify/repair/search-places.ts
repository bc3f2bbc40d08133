/** Tries the places that may have a copy, until one restores what is lost. */
import { Failure, isFailure } from '#common';
import type { CopyPlace } from '#objects';
import type { Search } from '../findings.ts';
import { isLostData } from './repair-item.ts';

export interface Attempt extends Search {
  /** The place from which data was restored. */
  readonly from?: string;
}

/** An instance lives for one round, so that a place which does not answer costs one timeout. */
export class PlaceSearch {
  private readonly silent = new Map<string, Failure>();

  async run<Copy>(
    places: readonly CopyPlace<Copy>[],
    restore: (copy: Copy) => Promise<void>,
  ): Promise<Attempt> {
    const lacking: string[] = [];
    const obstacles = new Map<string, string>();
    for (const place of places) {
      const outcome = await this.tryPlace(place, restore);
      if (outcome === 'restored') return { from: place.name, copiesIn: [place.name] };
      if (outcome === 'lacking') lacking.push(place.name);
      else obstacles.set(place.name, outcome.sentence);
    }
    const [obstacle] = obstacles.values();
    if (obstacle !== undefined) return { copiesIn: [...obstacles.keys()], obstacle };
    return lacking.length > 0 ? { noCopyIn: lacking } : {};
  }

  private async tryPlace<Copy>(
    place: CopyPlace<Copy>,
    restore: (copy: Copy) => Promise<void>,
  ): Promise<'restored' | 'lacking' | Failure> {
    let obstacle = this.silent.get(place.name);
    if (obstacle !== undefined) return obstacle;
    try {
      for await (const copy of place.copies())
        try {
          await restore(copy);
          return 'restored';
        } catch (error) {
          if (!isLostData(error)) obstacle ??= asObstacle(error);
          if (isFailure(error, 'unreachable')) break;
        }
    } catch (error) {
      if (!isLostData(error)) obstacle = asObstacle(error);
      if (isFailure(error, 'unreachable')) this.silent.set(place.name, error);
    }
    return obstacle ?? 'lacking';
  }
}

export function asObstacle(error: unknown): Failure {
  if (error instanceof Failure && error.kind !== 'bug') return error;
  throw error;
}
