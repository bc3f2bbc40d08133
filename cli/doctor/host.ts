/** Conditions of the host that the cloud cannot change by itself. */

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { systemCodeOf } from '#common';
import { portableCrc32c } from '#common/crc/portable';
import { installAdvice } from '#common/system/distribution';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { Finding } from './findings.ts';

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
  checksums = {},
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
      `Open vSwitch on ${inUserspace} uses the slower userspace datapath: check \`modprobe openvswitch\` and the setting network.datapath`,
    );
  if (checksums.crc32c === portableCrc32c.name)
    warnings.push(
      `checksums take several times as long as with ISA-L: restart the cloud after installing it (${installAdvice('checksums')})`,
    );
  return warnings;
}

export function checksumNotes({ checksums = {} }: Partial<CloudStatus>): string[] {
  const parts = Object.entries(checksums).map(([sum, by]) => `${sum.toUpperCase()} by ${by}`);
  const notes = parts.length === 0 ? [] : [`checksums: ${parts.join(', ')}`];
  if (checksums.md5 === 'OpenSSL' && process.arch === 'x64')
    notes.push(
      'large uploads are cheaper with the native checksum library, which needs AVX2, cloud.nativeChecksums, and outside the Debian package a C compiler (cc) at the start',
    );
  return notes;
}
