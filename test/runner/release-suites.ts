/** What `pileus test --release` runs after both tiers. */
import { matchesGlob } from 'node:path';
import { Failure } from '#common/failure';
import type { TestFile } from './test-files.ts';

/** The whole run fails when it takes longer. */
export const releaseMinutesMax = 120;

const suites = {
  'the upgrade tests': 'test/install/upgrade/**',
  "Ceph's s3-tests": 'test/external/s3-tests.test.ts',
  "Swift's functional tests": 'test/external/swift-functional.test.ts',
  'the storm': 'test/machines/member-storm.test.ts',
};

export function selectForRelease(files: readonly TestFile[]): TestFile[] {
  const ofSuites = Object.entries(suites).flatMap(([name, glob]) => {
    const found = files.filter(({ path }) => matchesGlob(path, glob));
    if (found.length > 0) return found;
    const message = `A release needs ${name}, and no test file matches ${glob}. Restore it, or correct test/runner/release-suites.ts`;
    throw new Failure('missing', 'no-such-test', message);
  });
  return [...files.filter(({ tier }) => tier !== 'on-request'), ...ofSuites];
}
