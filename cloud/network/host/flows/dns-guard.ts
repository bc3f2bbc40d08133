/**
 * Makes UDP from port 53 obey the receiver's ACLs. On a switch with DNS records, OVN from before
 * January 2025 admits it by a flow above every ACL (CVE-2025-0650). Where the integration bridge
 * has that flow, the guard's flows lead around it:
 *
 *  1. before the ACLs, the packet is marked and gets `dnsSubstitutePort` as its source port;
 *  2. the ACLs decide, and OVN's flow no longer matches;
 *  3. in the next table, a marked packet gets port 53 back.
 */
import { dnsPort, dnsSubstitutePort } from '../../ovn/naming.ts';
import { run } from '../commands.ts';
import type { HostSwitch } from '../switch.ts';
import { changeFlows, type Guard, integrationBridgeOf } from './guard-flows.ts';

const cookie = '0x70696d';
const bypassPriority = 34_000;
/** OVN keeps its flags in `reg10`. It sets this one on its own answers, which keep their bypass. */
const loopback = 'reg10[0]';
/** No OVN with the flaw uses this flag. */
const mark = 'reg10[27]';

export class DnsGuard implements Guard {
  readonly checksBetween = 10;
  private readonly host: HostSwitch;
  /** Until the bridge has OVN's flow, flawed or not, a host with guests always looks for it. */
  private hasBypass = false;
  hasGuests = false;

  constructor(host: HostSwitch) {
    this.host = host;
  }

  get isUrgent(): boolean {
    return this.hasGuests && !this.hasBypass;
  }

  async apply(): Promise<void> {
    const dump = await dumpFlows(integrationBridgeOf(this.host));
    const changes = planDnsGuard(dump);
    if (changes.length > 0) await changeFlows(this.host, 'dns-guard.flows', changes);
    this.hasBypass = dump.includes(`priority=${bypassPriority},`);
  }
}

/** Only OVN's flow and the guard's: those of firewalls could exceed the output limit. */
function dumpFlows(bridge: string): Promise<string> {
  // The timeout of `run` would end only the shell.
  const options = '-O OpenFlow14 --timeout=15 --no-names --no-stats';
  const dump = `ovs-ofctl ${options} dump-flows "$0" udp,tp_src=${dnsPort}`;
  const select = `sed -En '/priority=(${bypassPriority}|${bypassPriority + 1}),/p'`;
  return run('bash', ['-o', 'pipefail', '-c', `${dump} | ${select}`, bridge]);
}

/** The changes for `ovs-ofctl add-flows`. The number of the ACL table depends on OVN's version. */
export function planDnsGuard(dump: string): string[] {
  const tablesOf = (pattern: string): number[] => {
    const flows = dump.matchAll(new RegExp(`table=(\\d+), priority=${pattern}`, 'g'));
    return [...new Set(flows.map(([, table]) => Number(table)))].sort((a, b) => a - b);
  };
  // A corrected OVN also matches a flag here.
  const flawed = tablesOf(`${bypassPriority},udp,metadata=\\w+,tp_src=${dnsPort} `);
  const guarded = tablesOf(`${bypassPriority + 1},`);
  if (flawed.join() === guarded.join()) return [];
  return [`delete cookie=${cookie}/-1`, ...flawed.flatMap(flowsAround)];
}

function flowsAround(table: number): string[] {
  return ['udp', 'udp6'].flatMap((udp) => [
    `add cookie=${cookie},table=${table},priority=${bypassPriority + 1},${udp},tp_src=${dnsPort},${loopback}=0,` +
      `actions=load:1->${mark},set_field:${dnsSubstitutePort}->udp_src,resubmit(,${table})`,
    `add cookie=${cookie},table=${table + 1},priority=65535,${udp},tp_src=${dnsSubstitutePort},${mark}=1,` +
      `actions=load:0->${mark},set_field:${dnsPort}->udp_src,resubmit(,${table + 1})`,
  ]);
}
