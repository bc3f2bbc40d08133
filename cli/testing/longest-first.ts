/** Begins with the test files that take longest, so that none of them is what all others wait for at the end. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Those of `pileus test`'s list of slowest files that take over half a minute, the slowest first. */
const longest = [
  'test/conformance/dashboard.test.ts',
  'test/conformance/openstack-server.test.ts',
  'cloud/network/ovn.test.ts',
  'test/conformance/openstack-volume.test.ts',
  'test/cluster/ring-change.test.ts',
  'test/conformance/guards.test.ts',
  'test/cluster/kill-nine.test.ts',
  'test/conformance/s3-clients.test.ts',
  'test/conformance/install.test.ts',
  'test/conformance/volume-calls.test.ts',
  'test/conformance/images.test.ts',
  'test/conformance/volume-guest.test.ts',
  'test/cluster/lost-device.test.ts',
];

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return sorted.sort((a, b) => groupOf(a) - groupOf(b) || rankOf(a) - rankOf(b));
  }
}

/** Files that run alone come after the others. */
const groupOf = ({ project }: TestSpecification): number => project.config.sequence.groupOrder;

function rankOf({ moduleId }: TestSpecification): number {
  const at = longest.findIndex((path) => moduleId.endsWith(`/${path}`));
  return at < 0 ? longest.length : at;
}
