/**
 * A long-lived map of short-lived entries, such as requests in flight.
 *
 * V8 replaces a `Map`'s table after every few deletions. Once that table is in the old generation,
 * so are its successors, and the discarded tables keep their entries alive until the next full
 * collection. Copying the map now and then keeps its table young.
 */
const deletionsMin = 64;

export class InFlightMap<Key, Value> {
  private entries = new Map<Key, Value>();
  private deletions = 0;

  get(key: Key): Value | undefined {
    return this.entries.get(key);
  }

  /** Valid until the next deletion. */
  all(): ReadonlyMap<Key, Value> {
    return this.entries;
  }

  set(key: Key, value: Value): void {
    this.entries.set(key, value);
  }

  delete(key: Key): void {
    this.entries.delete(key);
    if (++this.deletions < deletionsMin + 4 * this.entries.size) return;
    this.entries = new Map(this.entries);
    this.deletions = 0;
  }
}
