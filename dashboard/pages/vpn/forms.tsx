/** The forms that connect a site and add a remote user. */
import { useMemo } from 'preact/hooks';
import {
  createSite,
  createVpn,
  type RemoteUser,
  suite,
  vpnServices,
} from '../../api/functions/vpn.ts';
import { routerInterfaces, routers } from '../../api/topology.ts';
import { operands, option } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { Field, Select, splitList, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Price } from '../../components/price.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { saveAs } from '../../transfers/save.ts';

const useRouters = () => useCollection(routers)?.filter((one) => one.external_gateway_info) ?? [];
const priced = (type: string) => ({ kind: 'vpn', facts: { type } }) as const;

const newKey = (): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(20)), (byte) =>
    byte.toString(16).padStart(2, '0'),
  ).join('');

export function NewSite() {
  const options = useRouters();
  const services = useCollection(vpnServices);
  const interfaces = useCollection(routerInterfaces);
  const [{ name, routerId, address, id, cidrs, psk }, bind] = useFields({
    name: '',
    routerId: options[0]?.id ?? '',
    address: '',
    id: '',
    cidrs: '',
    psk: useMemo(newKey, []),
  });
  const router = options.find((one) => one.id === routerId) ?? { id: '', name: '' };
  const serviceId = services?.find((one) => one.router_id === routerId && !one.subnet_id)?.id;
  const subnetIds = (interfaces ?? [])
    .flatMap((port) => (port.device_id === routerId ? port.fixed_ips : []))
    .flatMap((fixed) => (fixed.ip_address.includes(':') ? [] : fixed.subnet_id));
  const peer = { psk, peer_address: address.trim(), peer_id: id.trim() || address.trim() };
  const site = { name, router, serviceId, subnetIds, peer, peerCidrs: splitList(cidrs) };
  return (
    <FormDialog
      title={p.vpn.connect}
      submit={() => createSite(site)}
      disabled={routerId === '' || !services || !interfaces}
      errors={{
        address: ['peer_address'],
        id: ['peer_id'],
        cidrs: ['endpoints', 'peer_cidrs'],
        psk: ['psk'],
      }}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Select
        label={p.vpn.router}
        hint={p.vpn.routerHint}
        options={options}
        {...bind('routerId')}
      />
      <Field
        label={p.vpn.peerAddress}
        hint={p.hints.peerAddress}
        placeholder="203.0.113.7"
        {...bind('address')}
        required
      />
      <Field label={p.vpn.peerId} hint={p.vpn.peerIdHint} {...bind('id')} />
      <Field
        label={p.vpn.peerCidrs}
        hint={p.hints.peerCidrs}
        placeholder="192.168.50.0/24"
        {...bind('cidrs')}
        required
      />
      <Field label={p.vpn.psk} hint={p.vpn.suite} {...bind('psk')} required />
      <Price of={[priced('site-connection'), ...(serviceId ? [] : [priced('service')])]} />
      <Commands lines={commandsOf(site)} />
    </FormDialog>
  );
}

function commandsOf(site: Parameters<typeof createSite>[0]) {
  const name = site.name || 'NAME';
  const create = (
    what: string,
    named: string,
    values: Readonly<Record<string, string | readonly string[]>>,
  ) => [
    ...`openstack vpn ${what} create`.split(' '),
    ...Object.entries(values).flatMap(([key, value]) =>
      [value].flat().flatMap((one) => option(`--${key.replaceAll('_', '-')}`, one)),
    ),
    ...operands(named),
  ];
  return [
    ...(site.serviceId ? [] : [create('service', name, { router: site.router.id })]),
    create('ike policy', name, { ...suite, ike_version: 'v2' }),
    create('ipsec policy', name, suite),
    create('endpoint group', `${name}-local`, { type: 'subnet', value: site.subnetIds }),
    create('endpoint group', `${name}-peer`, { type: 'cidr', value: site.peerCidrs }),
    create('ipsec site connection', name, {
      ...site.peer,
      vpnservice: site.serviceId ?? name,
      ikepolicy: name,
      ipsecpolicy: name,
      local_endpoint_group: `${name}-local`,
      peer_endpoint_group: `${name}-peer`,
    }),
  ];
}

export function NewUser() {
  const options = useRouters();
  const [values, bind] = useFields({ name: '', router_id: options[0]?.id ?? '' });
  const submit = async () => {
    const { configuration } = await createVpn<RemoteUser>('remote_user', values);
    // Clients name the interface after the file.
    const file = values.name.replace(/[^A-Za-z0-9]/g, '').slice(0, 15) || 'vpn';
    saveAs(new Blob([configuration], { type: 'application/octet-stream' }), `${file}.conf`);
  };
  return (
    <FormDialog title={p.vpn.addUser} submit={submit} disabled={values.router_id === ''}>
      <Field label={w.name} hint={p.vpn.fileHint} {...bind('name')} focus required />
      <Select
        label={p.vpn.router}
        hint={p.vpn.routerHint}
        options={options}
        {...bind('router_id')}
      />
      <Price of={[priced('remote-user')]} />
    </FormDialog>
  );
}
