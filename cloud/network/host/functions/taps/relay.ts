/**
 * Delivers mirrored frames unchanged to a server's port. The kernel and the switch move them; the
 * daemon only holds the namespace.
 *
 *  1. On each host, a bridge passes the mirror's frames to the function's backplane, which leads to
 *     the destination's host.
 *  2. There the bridge reflects what arrives, so that all frames enter the switch by one port.
 *  3. One flow ahead of OVN's sends them to the server, regardless of their addresses.
 */
import { backplaneDevice } from '../../../functions/backplane.ts';
import { tapOf } from '../../names.ts';
import type { FunctionKind, Sandbox } from '../kind.ts';
import { outerDevice } from '../links.ts';
import { changeFlow, PortMirror } from './port-mirror.ts';
import { RelaySpec } from './shapes.ts';

/** The flow of a deleted relay expires long before the switch reuses its port numbers. */
const flowLifeS = 600;

const bridgeScript = `
[ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
ip link show relay >/dev/null 2>&1 || ip link add relay type bridge mcast_snooping 0
ip -batch - <<END
link set mon0 master relay
link set mon0 type bridge_slave learning off flood off mcast_flood off
link set ${backplaneDevice} master relay
link set ${backplaneDevice} type bridge_slave learning off hairpin $0
link set relay arp off up
END`;

export const relay: FunctionKind<typeof RelaySpec> = {
  spec: RelaySpec,
  feature: 'namespaces',
  programs: [],
  command: ['sleep', 'infinity'],
  monitors: true,
  files: () => ({}),
  drive: (sandbox) => {
    const mirror = new PortMirror(sandbox);
    return {
      apply: async (spec) => deliver(sandbox, spec.destination, await mirror.ensure(spec.sources)),
      observe: async (spec) => {
        if (mirror.isDue)
          await deliver(sandbox, spec.destination, await mirror.ensure(spec.sources));
        return { state: {} };
      },
    };
  },
};

async function deliver(
  sandbox: Sandbox,
  destination: string,
  present: ReadonlySet<string>,
): Promise<void> {
  const id = sandbox.ports()[0]?.id ?? '';
  const match = `table=0,priority=65534,in_port=${outerDevice(id, id)}`;
  const isHere = present.has(tapOf(destination));
  const flow = `${match},hard_timeout=${flowLifeS},actions=output:${tapOf(destination)}`;
  if (isHere) await changeFlow(sandbox, 'add-flow', flow);
  else await changeFlow(sandbox, 'del-flows', match);
  await sandbox.tool('sh', '-ec', bridgeScript, isHere ? 'on' : 'off');
}
