/** What mutated code calls, as `$mutants`. At most one mutant is active. */

type Order = '<' | '<=' | '>' | '>=';

export class MutantSwitch {
  /** By mutant: how often it changed a value or a step, or would have if it had been active. */
  hits = new Map<number, number>();
  /** The active mutant exceeded its hits. It was switched off, so that its loop could end. */
  hasLooped = false;
  private active: number | undefined;
  private hitsMax = 0;

  activate(id: number | undefined, hitsMax: number): void {
    this.active = id;
    this.hitsMax = hitsMax;
    this.hits = new Map();
    this.hasLooped = false;
  }

  /** The condition is still evaluated, with its effects. */
  force(id: number, forced: boolean, value: unknown): unknown {
    return Boolean(value) !== forced && this.skips(id) ? forced : value;
  }

  compare(id: number, order: Order, a: number, b: number): boolean {
    const isEqual = a <= b && a >= b;
    if (isEqual) return order.endsWith('=') !== this.skips(id);
    return order.startsWith('<') ? a < b : a > b;
  }

  skips(id: number): boolean {
    const hits = (this.hits.get(id) ?? 0) + 1;
    this.hits.set(id, hits);
    if (id !== this.active) return false;
    this.hasLooped = hits > this.hitsMax;
    return !this.hasLooped;
  }
}
