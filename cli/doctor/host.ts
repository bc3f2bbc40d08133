/** Conditions of the host that the cloud cannot change by itself. */

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { systemCodeOf } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { Finding } from './finding.ts';

const addressesOf = async (name: string): Promise<string[]> =>
  (await lookup(name, { all: true })).map(({ address }) => address);

/** Debian's installer maps the machine's name to 127.0.1.1 in /etc/hosts. */
export async function hostNameFindings(host: string, resolve = addressesOf): Promise<Finding[]> {
  if (isIP(host) !== 0 || /(^|\.)localhost\.?$/i.test(host)) return [];
  const remedy = `set api.publicHost to ${host} and restart with --host 0.0.0.0, or correct the name in /etc/hosts or DNS`;
  try {
    const addresses = await resolve(host);
    if (!addresses.every((address) => /^(127\.|::1$)/.test(address))) return [];
    const what = `The cloud's host name ${host} resolves to the loopback address ${addresses[0]}, which other machines and servers cannot reach`;
    return [{ what, do: remedy }];
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return [{ what: `The cloud's host name ${host} does not resolve (${code})`, do: remedy }];
  }
}

/** Hosts that work, but slowly. */
export async function speedWarnings({
  accelerators = {},
  datapaths = {},
}: Partial<CloudStatus>): Promise<string[]> {
  const hostsWith = (value: string, byHost: Readonly<Record<string, string>>): string =>
    Object.keys(byHost)
      .filter((host) => byHost[host] === value)
      .join(', ');
  const emulating = hostsWith('tcg', accelerators);
  const inUserspace = hostsWith('userspace', datapaths);
  const warnings: string[] = [];
  if (emulating !== '') {
    const { kvmProblem } = await import('#compute-hooks');
    const cause = kvmProblem() ?? 'check /dev/kvm and the setting compute.accelerator there';
    warnings.push(`servers on ${emulating} are emulated, which is much slower than KVM: ${cause}`);
  }
  if (inUserspace !== '')
    warnings.push(
      `Open vSwitch on ${inUserspace} uses the slower userspace datapath: check \`modprobe openvswitch\` there`,
    );
  return warnings;
}
