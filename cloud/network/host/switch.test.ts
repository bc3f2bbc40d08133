/** Setting up a real switch in a namespace. */
// @needs root networks
import { afterAll, expect, test } from 'vitest';
import { systemClock } from '#common';
import { Lab } from '../testing/lab.ts';
import { HostSwitch } from './switch.ts';

const lab = new Lab(`s${process.pid.toString(36)}`);
const [namespace] = lab.twoHosts();
let external = (): string | undefined => undefined;
const host = new HostSwitch({
  folder: `${lab.folder}/h`,
  hostname: 'h',
  namespace,
  tag: lab.tag,
  central: `${lab.folder}/none.sock`,
  clock: systemClock,
  external: () => external(),
});

afterAll(async () => {
  await host.stop();
  lab.close();
});

async function addresses(): Promise<string[]> {
  const line = await host.tool('ip', '-br', '-4', 'address', 'show', 'dev', host.names.external);
  return line.trim().split(/\s+/).slice(2);
}

/** Returns false if the setup reads the address fewer times than `reads`. */
async function changeAfter(reads: number, before: string | undefined, after: string) {
  let left = reads;
  external = () => (left-- > 0 ? before : after);
  await host.setUp();
  const wasMet = left < 0;
  external = () => after;
  await host.ensure();
  expect(await addresses()).toEqual([after]);
  expect(host.controllerSettings.get('ovn-bridge-mappings')).toBe(`public:${host.names.external}`);
  return wasMet;
}

test.each([undefined, '172.24.5.1/24'])(
  'an external address that changes from %s during setup is applied by the next check',
  async (before) => {
    await host.ensure();
    for (let reads = 0; await changeAfter(reads, before, `172.25.${reads}.1/24`);) reads++;
  },
);
