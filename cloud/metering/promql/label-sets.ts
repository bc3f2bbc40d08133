/** Interns a query's label sets, so they compare by identity and are relabeled only once. */
import type { Budget } from '#common';
import { costs } from '../work/costs.ts';
import { keyOf, type Labels, withoutMetricName } from './series.ts';

export type Relabel = (labels: Labels) => Labels;

const entryBytes = 64;

export class LabelSets {
  readonly budget: Budget;
  readonly none: Labels;
  readonly nameless: Relabel;
  private readonly known = new Map<string, Labels>();
  private readonly relabels = new Map<object, Relabel>();

  constructor(budget: Budget) {
    this.budget = budget;
    this.none = this.intern({});
    this.nameless = this.remembered(withoutMetricName, 0);
  }

  intern(labels: Labels): Labels {
    const { count, characters } = sizeOf(labels);
    // The set and its key, at two bytes a character.
    const bytes = (count + 2) * entryBytes + characters * 4;
    this.budget.charge((count + 1) * costs.label + characters / 16, bytes);
    const key = keyOf(labels);
    const known = this.known.get(key);
    if (known === undefined) this.known.set(key, labels);
    else this.budget.release(bytes);
    return known ?? labels;
  }

  relabel(owner: object, names: number, make: () => Relabel): Relabel {
    return this.relabels.getOrInsertComputed(owner, () => this.remembered(make(), names));
  }

  private remembered(change: Relabel, names: number): Relabel {
    const results = new Map<Labels, Labels>();
    return (labels) => {
      let result = results.get(labels);
      if (result === undefined) {
        this.budget.charge(
          ((Object.keys(labels).length + 1) * costs.label) / 2 + names * 2,
          entryBytes,
        );
        result = this.intern(change(labels));
        results.set(labels, result);
      }
      return result;
    };
  }
}

export function sizeOf(labels: Labels): { readonly count: number; readonly characters: number } {
  const names = Object.keys(labels);
  let characters = 0;
  for (const name of names) characters += name.length + (labels[name]?.length ?? 0);
  return { count: names.length, characters };
}
