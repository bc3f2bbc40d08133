/** Divides the memory of a machine, or a container's limit, between caches and work in flight. */
import { MemoryBudget, type MemoryBudgetOptions, type SettingsDeclaration } from '#common';

/**
 * With this much memory the declared defaults apply. With less memory, the defaults shrink in
 * proportion.
 */
const ampleBytes = 2 * 1024 ** 3;
/** What the processes take before any cache is filled. */
const baseBytes = 160 * 1024 ** 2;

const budgeted: Readonly<Record<string, readonly string[]>> = {
  gateway: ['cacheBytes', 'bootSetBytes', 'requestBytesInFlightMax', 'segmentBuffersKept'],
  cluster: ['blobLagTotalBytesMax'],
  storage: ['rowCacheBytes', 'indexCacheBytes'],
};

/** The share of what the processes leave. The rest is for caches, garbage and the kernel. */
const inFlightShare = 0.4;
/** With less memory, not even a few transfers would fit. */
const budgetBytesMin = 32 * 1024 ** 2;

/** The main thread has the jobs, and serves slow clients alone, since they cause no load. */
const mainShareMin = 1 / 3;

/** The budget of one worker. */
export function createMemoryBudget(
  {
    clock,
    memoryBytes,
    limitGarbage,
    pauses,
  }: Omit<MemoryBudgetOptions, 'bytes'> & { readonly memoryBytes: number },
  { self, count } = { self: 0, count: 1 },
): MemoryBudget {
  const mainShare = Math.max(mainShareMin, 1 / count);
  const share = self === 0 ? mainShare : (1 - mainShare) / (count - 1);
  const bytes = Math.max(budgetBytesMin, (memoryBytes - baseBytes) * inFlightShare * share);
  return new MemoryBudget({ clock, bytes, limitGarbage, pauses });
}

/** A settings document that lies below the operator's document. */
export function defaultsWithin(
  memoryBytes: number,
  sections: Readonly<Record<string, SettingsDeclaration>>,
): object {
  if (memoryBytes >= ampleBytes) return {};
  const share = (memoryBytes - baseBytes) / (ampleBytes - baseBytes);
  const scaled = (section: string, name: string) => {
    const setting = sections[section]?.[name];
    if (setting?.type !== 'integer') throw new Error(`${section}.${name} is no integer setting`);
    return [name, Math.max(setting.min, Math.floor(setting.default * share))];
  };
  return Object.fromEntries(
    Object.entries(budgeted).map(([section, names]) => [
      section,
      Object.fromEntries(names.map((name) => scaled(section, name))),
    ]),
  );
}
