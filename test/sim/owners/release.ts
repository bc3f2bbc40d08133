/** The code that a simulated member runs: the working tree's, or that of the previous release. */
import { Failure } from '#common';
import { createCluster } from '#quorum';
import { createMemoryDevice } from '#storage-node';

export interface Release {
  readonly createCluster: typeof createCluster;
  readonly createMemoryDevice: typeof createMemoryDevice;
  readonly Failure: typeof Failure;
}

export const workingTree: Release = { createCluster, createMemoryDevice, Failure };

/** Needs the repository's history. */
export async function loadPreviousRelease(): Promise<Release> {
  const { previousRelease, releasedProgram } = await import('../../install/upgrade/released.ts');
  const { folder } = await releasedProgram(previousRelease);
  const modules = ['quorum', 'storage-node', 'common'].map(
    (name) => import(`${folder}/${name}/index.ts`),
  );
  return Object.assign({}, ...(await Promise.all(modules)));
}
