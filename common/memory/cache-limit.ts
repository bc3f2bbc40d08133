/** Options of an `LRUCache` that grows as it fills. With `max`, it allocates all slots at once. */
export const upToEntries = (maxSize: number) => ({ maxSize, sizeCalculation: (): number => 1 });
