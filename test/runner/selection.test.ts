import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { packagesOf } from './needs.ts';
import { renderReport } from './report.ts';
import { matches, type Request, select } from './selection.ts';
import { planShards } from './shards.ts';
import { labelOf, root, runsOf, type TestFile } from './test-files.ts';

const files = Object.entries({
  'ring/spec.test.ts': '',
  'cloud/metering/store.test.ts': '/** A store. */\n// @also postgresql\n',
  'cloud/network/ovn.test.ts': '// @needs root networks\n',
  'test/cluster/disks.test.ts': '',
  'test/machines/growth.test.ts': '// @needs root\n',
}).flatMap(([path, text]) => runsOf(path, text));

const namesOf = (list: readonly TestFile[]) =>
  list.map((file) => `${labelOf(file)} ${file.path.split('/').at(-1)?.split('.')[0]}`);

const asRoot = () => true;
const asUser = ({ needs }: TestFile) => needs.length === 0;

function chosen(request: Partial<Request>, canRun: (file: TestFile) => boolean) {
  const { selected, leftOut } = select(files, { filters: [], ...request }, canRun);
  return [namesOf(selected), namesOf(leftOut)];
}

describe('selection', () => {
  const first = ['unit spec', 'unit store'];
  const second = ['postgresql store', 'unit ovn', 'cluster disks'];

  test('without arguments the first tier runs, for root too', () => {
    expect(chosen({}, asRoot)).toEqual([first, second]);
    expect(chosen({}, asUser)).toEqual([first, second]);
  });

  test('--all is the first tier and --rest together', () => {
    expect(chosen({ all: true }, asUser)).toEqual([[...first, ...second], []]);
    expect(chosen({ rest: true }, asUser)).toEqual([second, []]);
  });

  test('a kind runs what the user can run, and names the rest', () => {
    expect(chosen({ kind: 'unit' }, asRoot)).toEqual([[...first, ...second.slice(0, 2)], []]);
    expect(chosen({ kind: 'unit' }, asUser)).toEqual([first, second.slice(0, 2)]);
    expect(chosen({ kind: 'release' }, asRoot)).toEqual([['release growth'], []]);
  });

  test('--release adds its suites to both tiers, and refuses to run without one', () => {
    const suites = [
      'test/install/upgrade/members.test.ts',
      'test/external/s3-tests.test.ts',
      'test/external/swift-functional.test.ts',
      'test/machines/member-storm.test.ts',
    ].flatMap((path) => runsOf(path, ''));
    const forRelease = (more: readonly TestFile[]) =>
      select([...files, ...more], { filters: [], release: true }, asUser).selected;
    expect(namesOf(forRelease(suites))).toEqual([...first, ...second, ...namesOf(suites)]);
    expect(() => forRelease(suites.slice(1))).toThrow(
      withCode('no-such-test', 'needs the upgrade tests'),
    );
  });

  test('when nothing could run, the files stay selected, so that their needs are reported', () =>
    expect(chosen({ filters: ['ovn'] }, asUser)).toEqual([['unit ovn'], []]));

  test('a filter that selects nothing is an error with a remedy', () => {
    expect(() => chosen({ filters: ['ring/', 'growth'] }, asRoot)).toThrow(
      withCode('no-such-test', './pileus test --kind release growth'),
    );
    expect(() => chosen({ filters: ['meter'] }, asRoot)).toThrow(
      withCode('no-such-test', 'as in: cloud/metering/store.test.ts'),
    );
  });
});

test.each([
  ['ring/', 'ring/spec.test.ts', true],
  ['ring/', 'cloud/metering/store.test.ts', false],
  ['ring', 'cloud/metering/store.test.ts', false],
  ['ring', 'test/sim/ring-change.test.ts', false],
  ['ring/', 'cluster/ring.test.ts', false],
  ['ring', 'cluster/ring.test.ts', true],
  ['metering/store', 'cloud/metering/store.test.ts', true],
  ['store.test', 'cloud/metering/store.test.ts', true],
  ['./ring/spec.test.ts', 'ring/spec.test.ts', true],
  [`${root}/ring/spec.test.ts`, 'ring/spec.test.ts', true],
])('the filter %s on %s: %s', (filter, path, expected) =>
  expect(matches(path, filter)).toBe(expected),
);

test('a slow file is in the second tier, and needs nothing', () =>
  expect(runsOf('ring/long.test.ts', '// @slow\n')).toMatchObject([{ tier: 'second', needs: [] }]));

test('the shards have equal durations, and a file without a record counts too', () => {
  const seconds = { a: 400, b: 300, c: 200, d: 180 };
  const pathOf = (name: string) => `test/long/${name}.test.ts`;
  const long = [...Object.keys(seconds), 'new'].flatMap((name) => runsOf(pathOf(name), ''));
  const durations = Object.fromEntries(
    Object.entries(seconds).map(([name, s]) => [pathOf(name), s]),
  );
  const shards = planShards([...files.slice(0, 3), ...long], 2, durations);
  expect(long.map(({ path }) => shards.get(path))).toEqual([1, 2, 2, 1, 2]);
  expect(shards.size).toBe(5);
});

test('a need is a privilege, a feature or a package', () =>
  expect(packagesOf(['root', 'failover', 'wrk', 'wrk'])).toEqual(['wrk']));

test('the report names skipped tests, what was left out, and the command for each', () => {
  const file = {
    path: 'ring/spec.test.ts',
    label: 'unit',
    passed: 2,
    failed: 0,
    seconds: 1,
    processorSeconds: 3,
  };
  const report = renderReport({
    request: { filters: [] },
    checks: [],
    outcomes: [{ files: [{ ...file, skipped: ['a ring'] }], failedOutside: 0, problems: [] }],
    leftOut: files.filter(({ tier }) => tier !== 'first'),
    seconds: 61,
    processorSeconds: 7,
  });
  expect(report).toContain('Time: 1 min 1 s, and 7 s of processor time');
  expect(report).toContain('skipped: ring/spec.test.ts > a ring');
  expect(report).toMatch(
    /Left out:\n {2}3 test files of the second tier.*\n.*\.\/pileus test --all/,
  );
  expect(report).toContain('./pileus test --long');
  expect(report.split('\n').at(-1)).toBe('2 passed, 0 failed, 1 skipped');
});
