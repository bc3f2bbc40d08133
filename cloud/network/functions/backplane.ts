/** A private OVN switch that carries frames from all instances of a function to one of them. */
import type { Assignment } from '../host/functions/messages.ts';
import type { Desired } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';

export const backplaneDevice = 'backplane';

export const backplanePortOf = (instanceId: string): Assignment['ports'][number] => ({
  id: instanceId,
  device: backplaneDevice,
  macAddress: '02:70:69:62:00:01',
  mtu: 9_000,
  addresses: [],
  routes: [],
});

export function renderBackplanes(desired: Desired, model: Model): void {
  for (const { id, backplaneTo, instances } of model.function.values()) {
    if (backplaneTo === undefined) continue;
    const subject = { kind: 'function', id } as const;
    const receiver = model.port.get(backplaneTo)?.['binding:host_id'];
    const refs = instances.map(({ id: name, host }) => {
      const options = { map: { 'requested-chassis': host } };
      const addresses = { set: host === receiver ? ['unknown'] : [] };
      return desired.add(
        'Logical_Switch_Port',
        `backplane port ${name}`,
        { name, options, addresses },
        subject,
      );
    });
    const columns = {
      name: `backplane-${id}`,
      ports: { refs },
      other_config: { map: { 'vlan-passthru': 'true' } },
    };
    desired.add('Logical_Switch', `backplane ${id}`, columns, subject);
  }
}
