import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { buildClusterRing, growRing, parseRingSpec } from '#ring';
import { chooseCode, judgeCode } from './code-choice.ts';

/** For each machine, the drive of each device. A digit in front is its zone. */
function hardwareOf(...machines: string[]) {
  const all = machines.flatMap((text, machine) => {
    const zone = Number.parseInt(text, 10) || 10 + machine;
    return [...text.replace(/^\d/, '')].map((drive) => ({ ip: `m${machine}`, zone, drive }));
  });
  const devices = all.map(({ ip, zone }, id) => {
    return { id, ip, zone, port: 6200, device: `d${id + 1}`, weight: 100 };
  });
  const disks = all.map(({ ip: machine, drive: path }) => {
    return { machine, disk: { mountPoint: path, drives: [{ path }] }, usedBytes: 0, freeBytes: 1 };
  });
  const ring = buildClusterRing(
    parseRingSpec({ part_power: 6, replicas: 3, overload: 10, devices }),
  );
  return { ring, sites: { nodes: [], disks: new Map(disks.entries()) } };
}

test.each([
  [['ab', 'ab', 'ab'], '4+2', 'machine'],
  [['abcd', 'abcd', 'abcd'], '4+2', 'machine'],
  [['a', 'a', 'a'], '2+1', 'machine'],
  [['ab', 'ab', 'ab', 'ab'], '6+2', 'machine'],
  [['1ab', '2ab', '3ab', '3ab'], '3+2', 'zone'],
  [['abcdef'], '4+2', 'disk'],
  [['aaaa'], '2+2', 'device'],
])('the machines %j get %s, which survives a %s', (machines, name, unit) => {
  const { code, survives } = chooseCode(hardwareOf(...machines));
  expect([`${code.k}+${code.m}`, survives]).toEqual([name, unit]);
});

test.each([
  [['sA', 'sA', 'sA'], '2+1'],
  [['stuABC'], '2+1'],
  [['sAB', 'sAB', 'sAB'], '4+2'],
  [['stuABCDEF'], '4+2'],
])('the small SSDs (lower case) and the hard disks of %j get %s', (machines, name) => {
  const { ring: old, sites } = hardwareOf(...machines);
  const isSsd = (id: number) => /[a-z]/.test(machines.join('').charAt(id));
  const devices = old.devices.flatMap((one) =>
    one ? { ...one, weight: isSsd(one.id) ? 5 : 100 } : [],
  );
  const classes = {
    detected: new Map(devices.map(({ id }) => [id, isSsd(id) ? 'ssd' : 'hdd'] as const)),
    sizes: new Map(devices.map(({ id, weight }) => [id, weight])),
    neededBytes: { ssd: 0, hdd: 0 },
  };
  const spec = parseRingSpec({ part_power: 6, replicas: 3, overload: 10, devices });
  const ring = growRing({ spec, old, growth: { widths: [], classes } }, buildClusterRing);
  const { code } = chooseCode({ ring, sites });
  expect(`${code.k}+${code.m}`).toBe(name);
});

test('no code is chosen that would be lost with a machine', () => {
  expect(() => chooseCode(hardwareOf('abc', 'a'))).toThrow(withCode('no-code-fits'));
});

test('a named code is judged, and refused only if it is too wide', () => {
  const hardware = hardwareOf('abc', 'abc');
  expect(judgeCode(hardware, { k: 4, m: 2 })).toMatchObject({
    survives: 'disk',
    largest: 'machine',
  });
  expect(() => judgeCode(hardware, { k: 6, m: 2 })).toThrow(withCode('no-code-fits'));
});

test('a code lowers what is survived if it is weaker than the replicas', () => {
  const [hardware, wide] = [hardwareOf('1ab', '2ab', '3ab', '3ab'), { k: 6, m: 2 }];
  expect(judgeCode(hardware, wide).lowers).toMatch(/6\+2 would no longer survive .* a zone$/);
  expect(judgeCode(hardware, { k: 5, m: 2 }).lowers).toMatch(/a zone$/);
  expect(judgeCode(hardwareOf('aaaa'), { k: 3, m: 1 }).lowers).toBeUndefined();
});

test('a code that cannot be written without a disk is the last choice', () => {
  expect(chooseCode(hardwareOf('abc'))).toMatchObject({
    code: { k: 2, m: 1 },
    survives: 'disk',
    lowers: expect.stringContaining('could not be written after the loss of a disk'),
  });
});
