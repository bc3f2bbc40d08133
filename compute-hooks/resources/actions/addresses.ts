/** Fixed and floating IP actions before 2.44, proxied to the network API as the caller. */

import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { conflicting, missing, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import {
  callService,
  neutronCall,
  type Revised,
  untilUnchanged,
  updateIfUnchanged,
} from '../../service-calls.ts';
import { type Action, accepted, lazyValidator } from './action.ts';

interface FloatingIp extends Revised {
  readonly port_id: string | null;
}

interface AddressedPort extends Revised {
  readonly network_id: string;
  readonly fixed_ips: readonly { readonly ip_address: string; readonly subnet_id: string }[];
}

const address = fields.name;

async function floatingIpAt(core: ComputeCore, request: Request, spec: string) {
  const call = neutronCall('GET', `/floatingips?floating_ip_address=${encodeURIComponent(spec)}`);
  const floatingips = (await callService(core, request, call)).floatingips as readonly FloatingIp[];
  const [floatingIp] = floatingips;
  if (floatingIp !== undefined) return floatingIp;
  throw missing(`floating IP ${spec.slice(0, 64)} not found`);
}

async function portsOf(core: ComputeCore, request: Request, serverId: string) {
  const call = neutronCall('GET', `/ports?device_id=${serverId}`);
  return (await callService(core, request, call)).ports as readonly AddressedPort[];
}

const associate = (core: ComputeCore, request: Request, ip: FloatingIp, body: object) =>
  updateIfUnchanged(core, request, 'floatingip', ip, body);

const setFixedIps = (core: ComputeCore, request: Request, port: AddressedPort, spec: object[]) =>
  updateIfUnchanged(core, request, 'port', port, { fixed_ips: spec });

/** Each action reads, and then makes one conditional update. */
const repeating = (actions: Readonly<Record<string, Action>>): Record<string, Action> =>
  Object.fromEntries(
    Object.entries(actions).map(([name, action]): [string, Action] => [
      name,
      { ...action, run: (core, ...rest) => untilUnchanged(core, () => action.run(core, ...rest)) },
    ]),
  );

export const addressActions: Readonly<Record<string, Action>> = repeating({
  addFloatingIp: {
    policy: 'os_compute_api:os-floating-ips',
    until: 43,
    check: lazyValidator(fields.object({ address, fixed_address: fields.optional(fields.name) })),
    run: async (core, request, row, spec: { address: string; fixed_address?: string | null }) => {
      const ip = await floatingIpAt(core, request, spec.address);
      const { fixed_address: fixed } = spec;
      const ports = (await portsOf(core, request, row.id)).flatMap(({ id, fixed_ips: all }) =>
        all
          .filter(({ ip_address: at }) => (fixed ? at === fixed : at.includes('.')))
          .map(({ ip_address: at }) => ({ port_id: id, fixed_ip_address: at })),
      );
      const [port] = ports;
      if (port === undefined)
        throw refused(
          fixed
            ? 'Specified fixed address not assigned to instance'
            : 'No fixed IP addresses available for instance to associate floating IP',
        );
      await associate(core, request, ip, port);
      return accepted;
    },
  },
  removeFloatingIp: {
    policy: 'os_compute_api:os-floating-ips',
    until: 43,
    check: lazyValidator(fields.object({ address })),
    run: async (core, request, row, spec: { address: string }) => {
      const ip = await floatingIpAt(core, request, spec.address);
      const ports = await portsOf(core, request, row.id);
      if (!ports.some(({ id }) => id === ip.port_id))
        throw conflicting(`Floating IP ${spec.address} is not associated with instance ${row.id}.`);
      await associate(core, request, ip, { port_id: null });
      return accepted;
    },
  },
  addFixedIp: {
    policy: 'os_compute_api:os-multinic:add',
    until: 43,
    check: lazyValidator(fields.object({ networkId: fields.uuid })),
    run: async (core, request, row, { networkId }: { networkId: string }) => {
      const ports = await portsOf(core, request, row.id);
      const port = ports.find(({ network_id: id }) => id === networkId);
      const [first] = port?.fixed_ips ?? [];
      if (port === undefined || first === undefined)
        throw refused(
          `Instance ${row.id} has no port on network ${networkId}. Attach the network first.`,
        );
      await setFixedIps(core, request, port, [...port.fixed_ips, { subnet_id: first.subnet_id }]);
      return accepted;
    },
  },
  removeFixedIp: {
    policy: 'os_compute_api:os-multinic:remove',
    until: 43,
    check: lazyValidator(fields.object({ address })),
    run: async (core, request, row, spec: { address: string }) => {
      const is = ({ ip_address: at }: { readonly ip_address: string }) => at === spec.address;
      const ports = await portsOf(core, request, row.id);
      const port = ports.find(({ fixed_ips: all }) => all.some(is));
      if (port === undefined)
        throw refused(
          `Instance ${row.id} does not have the fixed IP ${spec.address}. List its addresses with "openstack server show".`,
        );
      const left = port.fixed_ips.filter((one) => !is(one));
      await setFixedIps(core, request, port, left);
      return accepted;
    },
  },
});
