import type { Target, TargetDirectory } from '../notify/targets/target.ts';

/** A directory whose targets never change. */
export function fixedTargets(all: readonly Target[]): TargetDirectory {
  const targets = new Map(all.map((target) => [target.name, target]));
  return {
    recent: async () => targets,
    fresh: async () => targets,
    maintain: async () => undefined,
    onChange: () => undefined,
    close: async () => void (await Promise.all(all.map((target) => target.close()))),
  };
}
