/** The supervision of a host, with a switch that runs and tools that can fail. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { messageOf, noObservers, silentLogger, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { launchToolsWith } from './commands.ts';
import { OvsDaemon } from './daemon.ts';
import { noExternalAddresses } from './flows/external-traffic.ts';
import { LocalHost } from './managed-host.ts';
import { Supervision } from './supervision.ts';
import { HostSwitch } from './switch.ts';

/** By default it has a guest with port security, on a network without DHCP. */
async function openHost(guarded = ['fa:16:3e:00:00:01']) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-host-'));
  onTestFinished(() => {
    launchToolsWith();
    vi.restoreAllMocks();
    fs.rmSync(folder, { recursive: true });
  });
  const pid = vi.spyOn(OvsDaemon.prototype, 'pid', 'get').mockReturnValue(1);
  const setUp = vi.spyOn(HostSwitch.prototype, 'ensure').mockResolvedValue([]);
  const firewall = vi.spyOn(HostSwitch.prototype, 'restoreFirewall').mockResolvedValue(0);
  vi.spyOn(HostSwitch.prototype, 'configure').mockResolvedValue('{"data":[]}');
  vi.spyOn(HostSwitch.prototype, 'bridges', 'get').mockReturnValue([]);
  vi.spyOn(HostSwitch.prototype, 'map').mockResolvedValue();
  let [ran, problems, failing] = [[] as string[], [] as string[], ''];
  launchToolsWith(async ({ command }) => {
    const line = command.join(' ');
    const step = line.includes('tp_src=53') ? 'dns' : line.includes('/guard.flows') && 'router';
    if (step) ran.push(step);
    return { stdout: '', stderr: '', ...(step === failing && { failure: step }) };
  });
  const shared = { clock: new VirtualClock(), log: silentLogger };
  const host = new LocalHost({
    ...{ ...shared, folder, hostname: 'h', tag: 'test', central: join(folder, 'south.sock') },
    handler: () => undefined,
    whoIs: async () => undefined,
  });
  const guard = (macs: string[], fails = '') => {
    failing = fails;
    const outside = noExternalAddresses;
    return host.applyState({ overlays: [], peers: [], places: [], guarded: macs, outside });
  };
  await guard(guarded);
  const supervision = new Supervision({
    ...{ ...shared, observers: noObservers, everyMs: 1000, onChecked: () => {} },
    failed: (error) => problems.push(messageOf(error)),
  });
  for (const part of host.parts) supervision.watch(part);
  /** Returns the guards that have run within a second, and the failures. */
  async function second(fails = '') {
    [ran, problems, failing] = [[], [], fails];
    await shared.clock.advance(1000);
    return { ran: ran.toSorted(), problems };
  }
  const pass = async (seconds: number) => {
    for (let done = 0; done < seconds; done++) await second();
  };
  const flows = () => fs.readFileSync(join(folder, 'guard.flows'), 'utf8');
  return { host, second, pass, guard, flows, pid, setUp, firewall };
}

test.each(['dns', 'router'])('a failure of the %s guard does not skip the other', async (guard) => {
  const { second } = await openHost();
  expect(await second(guard)).toEqual({
    ran: ['dns', 'router'],
    problems: [expect.stringContaining(`failed: ${guard}`)],
  });
});

test.each([
  ['fails', () => Promise.reject(new Error('no nft'))],
  ['hangs', () => new Promise<never>(() => {})],
])("the guards return after a restart although the switch's setup %s", async (_, fault) => {
  const { second, pass, pid, setUp } = await openHost([]);
  await pass(11);
  setUp.mockImplementation(fault);
  expect((await second()).ran).toEqual([]);
  pid.mockReturnValue(2);
  expect((await second()).ran).toEqual(['dns', 'router']);
});

test('a firewall that cannot be restored is a problem, which does not fail `ensure`', async () => {
  const { host, second, firewall } = await openHost();
  firewall.mockRejectedValue(new Error('no nft'));
  for (let checks = 0; checks < 6; checks++) {
    expect(await second()).toEqual({ ran: ['dns', 'router'], problems: ['no nft'] });
    expect([await host.ensure(), host.problem]).toEqual([[], 'no nft']);
  }
  firewall.mockResolvedValue(0);
  expect([(await second()).problems, host.problem]).toEqual([[], undefined]);
});

test.each(['dns', 'router'])('the %s guard is a problem until it succeeds', async (guard) => {
  const { host, second, pass } = await openHost([]);
  await pass(29);
  expect((await second(guard)).problems).toHaveLength(1);
  expect((await second(guard)).problems).toHaveLength(1);
  expect(host.problem).toContain(guard);
  expect(await second()).toEqual({ ran: [guard], problems: [] });
  expect(host.problem).toBeUndefined();
  expect((await second()).ran).toEqual([]);
});

test('the guards return after a repair', async () => {
  const { second, pass, firewall } = await openHost([]);
  await pass(15);
  firewall.mockResolvedValueOnce(1);
  await second();
  expect((await second()).ran).toEqual(['dns', 'router']);
});

test('a guest whose guard could not be set gets it at the next check', async () => {
  const { second, pass, guard, flows } = await openHost([]);
  await pass(11);
  const guarding = guard(['fa:16:3e:00:00:02'], 'router');
  await expect(guarding).rejects.toThrow(withCode('network-tool-failed'));
  expect((await second()).ran).toContain('router');
  expect(flows()).toContain('fa:16:3e:00:00:02');
});

test("a host whose guests have no DHCP looks for OVN's DNS flow at each check", async () => {
  const { second, pass } = await openHost();
  await pass(10);
  expect((await second()).ran).toEqual(['dns']);
});
