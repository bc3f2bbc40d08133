/** The checks of a host, with a switch that runs and tools that can fail. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { launchToolsWith } from './commands.ts';
import { noExternalAddresses } from './flows/external-traffic.ts';
import { LocalHost } from './managed-host.ts';
import { HostSwitch } from './switch.ts';
import { TunnelAddress } from './tunnel-address.ts';
import { SwitchUpkeep } from './upkeep.ts';

/** By default it has a guest with port security, on a network without DHCP. */
async function openHost(guarded = ['fa:16:3e:00:00:01']) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-host-'));
  onTestFinished(() => {
    launchToolsWith();
    vi.restoreAllMocks();
    fs.rmSync(folder, { recursive: true });
  });
  vi.spyOn(HostSwitch.prototype, 'ensure').mockResolvedValue([]);
  vi.spyOn(HostSwitch.prototype, 'configure').mockResolvedValue('');
  vi.spyOn(HostSwitch.prototype, 'map').mockResolvedValue();
  vi.spyOn(SwitchUpkeep.prototype, 'check').mockResolvedValue(0);
  let [ran, failing] = [[] as string[], ''];
  vi.spyOn(TunnelAddress.prototype, 'check').mockImplementation(async () => {
    ran.push('tunnel');
  });
  launchToolsWith(async ({ command }) => {
    const line = command.join(' ');
    const step = line.includes('tp_src=53') ? 'dns' : line.includes('/guard.flows') && 'router';
    if (step) ran.push(step);
    return { stdout: '', stderr: '', ...(step === failing && { failure: step }) };
  });
  const host = new LocalHost({
    ...{ folder, hostname: 'h', tag: 'test', central: join(folder, 'south.sock') },
    ...{ clock: new VirtualClock(), log: silentLogger },
    handler: () => undefined,
    whoIs: async () => undefined,
  });
  const outside = noExternalAddresses;
  await host.applyState({ overlays: [], peers: [], places: [], guarded, outside });
  /** Returns the steps that one check has run, and its problem. */
  async function check(fails = '') {
    [ran, failing] = [[], fails];
    const [{ status }] = await Promise.allSettled([host.ensure()]);
    expect(status === 'rejected').toBe(host.problem !== undefined);
    return { ran: ran.toSorted(), problem: host.problem };
  }
  const pass = async (checks: number) => {
    for (let done = 0; done < checks; done++) await check();
  };
  return { check, pass };
}

test.each(['dns', 'router'])('a failure of the %s guard skips no other step', async (guard) => {
  const { check } = await openHost();
  expect(await check(guard)).toEqual({
    ran: ['dns', 'router', 'tunnel'],
    problem: expect.stringContaining(`failed: ${guard}`),
  });
});

test("a failure of the switch's upkeep skips no guard", async () => {
  const { check } = await openHost();
  vi.spyOn(SwitchUpkeep.prototype, 'check').mockRejectedValue(new Error('no iptables'));
  expect(await check()).toEqual({ ran: ['dns', 'router', 'tunnel'], problem: 'no iptables' });
});

test.each(['dns', 'router'])('the %s guard is a problem until it succeeds', async (guard) => {
  const { check, pass } = await openHost([]);
  await pass(29);
  expect((await check(guard)).problem).toContain(guard);
  expect((await check(guard)).problem).toContain(guard);
  expect(await check()).toEqual({ ran: [guard, 'tunnel'], problem: undefined });
  expect((await check()).ran).toEqual(['tunnel']);
});

test("a host whose guests have no DHCP looks for OVN's DNS flow at each check", async () => {
  const { check, pass } = await openHost();
  await pass(10);
  expect((await check()).ran).toEqual(['dns', 'tunnel']);
});
