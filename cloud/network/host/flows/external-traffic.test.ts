import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '#common';
import { launchToolsWith } from '../commands.ts';
import { HostSwitch } from '../switch.ts';
import { changesOf, ExternalTrafficCounter, flowsOf } from './external-traffic.ts';

test("adding or removing an address changes only that address's flows", () => {
  const addresses = Array.from({ length: 2_000 }, (_, at) => `172.24.${at >> 8}.${at & 255}`);
  const macs = Array.from({ length: 100 }, (_, at) => `02:00:00:00:00:${(at + 16).toString(16)}`);
  const all = flowsOf({ macs, addresses });
  expect(all.size).toBe(2 + 6 * 100 + 2 * 2_000);
  const [first = '', ...others] = addresses;
  const less = flowsOf({ macs, addresses: others });
  expect(changesOf(all, all)).toEqual([]);
  expect(changesOf(less, all)).toEqual([
    `add priority=20,ip,nw_src=${first},actions=NORMAL`,
    `add priority=20,ip,nw_dst=${first},actions=NORMAL`,
  ]);
  expect(changesOf(all, less)).toEqual([
    `delete_strict priority=20,ip,nw_src=${first}`,
    `delete_strict priority=20,ip,nw_dst=${first}`,
  ]);
  // A router has two more flows, which exclude traffic between routers from the count.
  expect(changesOf(flowsOf({ macs: macs.slice(1), addresses }), all)).toHaveLength(6);
  // Without routers there is no external traffic to count.
  expect(changesOf(all, flowsOf({ macs: [], addresses }))).toHaveLength(all.size - 1);
});

test('a slow renewal does not replace newer addresses', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-counters-'));
  onTestFinished(() => {
    launchToolsWith();
    fs.rmSync(folder, { recursive: true });
  });
  const clock = new VirtualClock();
  const host = new HostSwitch({ folder, hostname: 'h', tag: 'test', central: '', clock });
  const counter = new ExternalTrafficCounter(host);
  const macs = ['02:00:00:00:00:01'];
  const applied: string[] = [];
  let replacing = Promise.resolve();
  launchToolsWith(async ({ command }) => {
    const flows = fs.readFileSync(command.at(-1) ?? '', 'utf8');
    if (!flows.includes('172.24.4.9')) await replacing;
    applied.push(flows);
    return { stdout: '', stderr: '' };
  });
  await counter.ensure({ macs, addresses: [] });
  replacing = clock.sleep(1000);
  const both = Promise.all([counter.renew(), counter.ensure({ macs, addresses: ['172.24.4.9'] })]);
  await clock.advance(1000);
  await both;
  expect(applied.at(-1)).toContain('172.24.4.9');
});
