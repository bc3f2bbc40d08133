/** The order of test files. It depends only on the files and the seed, not on earlier runs. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/**
 * The slowest files come first, so that no single one runs alone at the end. Three short ones lead:
 * the end of their clouds fills the compile cache, from which the many later processes start.
 */
export const longest = [
  'test/end-to-end/storage.test.ts',
  'test/end-to-end/openstack.test.ts',
  'test/end-to-end/kill-nine.test.ts',
  'test/end-to-end/three-members.test.ts',
  'test/end-to-end/two-regions.test.ts',
  'test/conformance/recipes.test.ts',
  'test/conformance/dashboard.test.ts',
  'test/conformance/openstack-server.test.ts',
  'test/integration/controller-failover.test.ts',
  'test/conformance/openstack-volume.test.ts',
  'test/cluster/ring-change.test.ts',
  'test/conformance/guards.test.ts',
  'test/conformance/s3-clients.test.ts',
  'test/conformance/install.test.ts',
  'test/conformance/volume-calls.test.ts',
  'test/conformance/images.test.ts',
  'test/conformance/volume-guest.test.ts',
  'test/cluster/lost-device.test.ts',
];

/** A process is reused only while files of one project follow each other. Short files come last. */
const projects = ['isolated', 'postgresql', 'shared', 'serial'];

export class FileOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return files
      .map((file) => ({ file, rank: rankOf(file), position: positionOf(file) }))
      .sort(
        (a, b) =>
          a.rank - b.rank ||
          a.position - b.position ||
          a.file.moduleId.localeCompare(b.file.moduleId, 'en'),
      )
      .map(({ file }) => file);
  }
}

function rankOf({ moduleId, project }: TestSpecification): number {
  const at = longest.findIndex((path) => moduleId.endsWith(`/${path}`));
  return at >= 0 ? at : longest.length + projects.indexOf(project.name);
}

/**
 * Simulations, sweeps and then the largest files first, or shuffled by `--seed`. The short files of
 * the first tier stay in the order of their paths, so a process reuses what it has just compiled.
 */
function positionOf({ moduleId, project }: TestSpecification): number {
  const seed = process.env.PILEUS_TEST_SEED;
  const path = moduleId.slice(project.config.root.length);
  const isLong =
    /^\/(test\/(sim|sweep)|block-gateway\/volumes\/long-sequences|cloud\/network\/ovn\.test)/.test(
      path,
    );
  if (seed !== undefined) return hash('sha256', `${seed} ${path}`, 'buffer').readUInt32BE();
  if (isLong) return -(2 ** 32);
  return project.getProvidedContext().run.isFirstTier ? 0 : -fs.statSync(moduleId).size;
}
