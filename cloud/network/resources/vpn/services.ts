/** VPN services: the IPsec gateways of routers. */
import type { NetworkCore } from '../../core.ts';
import { notImplemented } from '../../failures.ts';
import { IpsecState } from '../../host/functions/vpn/shapes.ts';
import { createOnly, mutable, readOnly, required } from '../../model/attributes.ts';
import { flag, orNull, uuid } from '../../model/readers.ts';
import type { Resource } from '../../model/resource.ts';
import { plainView } from '../../model/views.ts';
import { gatewayState } from './gateways.ts';
import {
  checkSubnets,
  commonAttributes,
  getOwn,
  insert,
  refuseUsed,
  removeCharged,
  vpnResource,
} from './records.ts';
import { declareTunnels } from './tunnels.ts';

const attributes = {
  ...commonAttributes,
  router_id: required(uuid),
  subnet_id: createOnly(orNull(uuid), null),
  flavor_id: createOnly(orNull(uuid), null),
  admin_state_up: mutable(flag, true),
  external_v4_ip: readOnly(),
  external_v6_ip: readOnly(),
  status: readOnly(),
  status_reason: readOnly(),
};

export function vpnServices(core: NetworkCore): Resource<'vpnservice'> {
  return {
    ...vpnResource('vpnservice', 'vpnservices'),
    attributes,
    views: async (db, documents) => {
      const gateways = await core.functions.find(
        'ipsec',
        documents.map(({ id }) => id),
        db,
      );
      return documents.map((service) => {
        const { phase, reason, address, state } = gatewayState(
          core,
          gateways.get(service.id),
          IpsecState,
        );
        const settled = service.admin_state_up ? 'ACTIVE' : 'DOWN';
        return {
          ...plainView(attributes, service),
          external_v4_ip: address,
          external_v6_ip: null,
          status: {
            error: 'ERROR',
            active: settled,
            pending: state ? 'PENDING_UPDATE' : 'PENDING_CREATE',
          }[phase],
          status_reason: reason,
        };
      });
    },
    create: async (tx, values, { actor }) => {
      await getOwn(core, tx, ['router', values.router_id], actor);
      await checkSubnets(core, tx, values.subnet_id, actor);
      if (values.flavor_id !== null) throw notImplemented('A flavor for VPN services');
      const service = await insert(core, tx, 'vpnservice', values);
      await declareTunnels(core, tx, service.id);
      return service;
    },
    update: async (tx, before, values) => {
      const service = await core.update(tx, 'vpnservice', before, values);
      await declareTunnels(core, tx, service.id);
      return service;
    },
    remove: async (tx, service) => {
      await refuseUsed(core, tx, service.id, ['vpn-service-in-use', 'VPNService']);
      await core.functions.remove(tx, { kind: 'ipsec', ownerId: service.id });
      await removeCharged(core, tx, service);
    },
  };
}
