import { expect, test } from 'vitest';
import { findMemoryLimit } from './memory-limit.ts';

const mib = 2 ** 20;
const unlimited = '9223372036854771712\n';
const version1 = (root: string) =>
  `30 25 0:26 ${root} /cg/cpu rw - cgroup cgroup rw,cpu\n31 25 0:27 ${root} /cg/memory rw shared:9 - cgroup cgroup rw,memory\n`;
const version2 = '29 23 0:25 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n';

test.each<[string, string, string, Record<string, string>, number | undefined]>([
  [
    'a slice with less than its service',
    '0::/a.slice/b.service\n',
    version2,
    { '/cg/a.slice/b.service/memory.max': `${90 * mib}\n`, '/cg/a.slice/memory.max': `${mib}\n` },
    mib,
  ],
  [
    'a service with less than its slice',
    '0::/a/b\n',
    version2,
    { '/cg/a/b/memory.high': `${mib}\n`, '/cg/a/memory.max': `${90 * mib}\n` },
    mib,
  ],
  ['a container with a namespace', '0::/\n', version2, { '/cg/memory.max': `${mib}\n` }, mib],
  [
    'version 1 beside version 2',
    '5:cpu:/\n4:memory:/a/b\n0::/c\n',
    version2 + version1('/'),
    {
      '/cg/memory/a/b/memory.limit_in_bytes': unlimited,
      '/cg/memory/a/memory.limit_in_bytes': `${mib}\n`,
    },
    mib,
  ],
  [
    'a container of version 1 with a limit outside its view',
    '4:memory:/task/one\n',
    version1('/task/one'),
    { '/cg/memory/memory.stat': `rss 1\nhierarchical_memory_limit ${mib}\n` },
    mib,
  ],
  [
    "another process's cgroup",
    '4:memory:/own\n',
    version1('/other'),
    { '/cg/memory/memory.limit_in_bytes': `${mib}\n` },
    undefined,
  ],
  ['no limit', '0::/a\n', version2, { '/cg/a/memory.max': 'max\n' }, undefined],
  ['no cgroups', '', '', {}, undefined],
])('the memory limit with %s', (_, cgroup, mountinfo, limits, expected) => {
  const files: Record<string, string> = {
    '/proc/self/cgroup': cgroup,
    '/proc/self/mountinfo': mountinfo,
    ...limits,
  };
  expect(findMemoryLimit((path) => files[path] ?? '')).toBe(expected);
});
